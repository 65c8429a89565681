package config

import "testing"

// The override file may hold the password, so setting COMPOSE_FILE must not drop it.
func TestComposeKeepsOverrideWithFourthServer(t *testing.T) {
	got := runDeployScript(t, `fake docker '[ "$2" != ps ] || echo $COMPOSE_FILE'
		echo COMPOSE_FILE=docker-compose.yml:deploy/fourth-server.yml >.env
		echo 'services: {router: {environment: {DS_REQUIREPASS: word}}}' >docker-compose.override.yml
		deploy/compose ps`)
	if want := "docker-compose.yml:deploy/fourth-server.yml:docker-compose.override.yml"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
