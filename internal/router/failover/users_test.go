package failover

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/redis/go-redis/v9"
)

// Users that clients have made outlive a takeover and a restart, as long as the file of users is the same.
func TestUsersGoWithTheLead(t *testing.T) {
	s := prepare(t)
	file := filepath.Join(s.dir, "users")
	must(t, os.WriteFile(file, []byte("user reader on nopass ~* +get\n"), 0o600))
	for n := range s.cfg {
		s.cfg[n].Router.UsersFile = file
	}
	s.run()
	lead := s.leader()
	must(t, s.client(lead).Do(t.Context(), "ACL", "SETUSER", "writer", "on", ">secret", "~w:*", "+set", "+acl|whoami").Err())
	must(t, s.client(lead).Do(t.Context(), "ACL", "DELUSER", "reader").Err())
	must(t, s.client(lead).Do(t.Context(), "ACL", "SAVE").Err())
	s.stop(lead)
	s.hasUsers("default", "writer")
	s.start(lead)
	s.restart()
	s.hasUsers("default", "writer")
	writer := redis.NewClient(&redis.Options{Addr: s.cfg[lead].Router.Clients, Username: "writer", Password: "secret", DisableIdentity: true})
	defer writer.Close()
	if got, err := writer.Do(t.Context(), "ACL", "WHOAMI").Result(); got != "writer" || err != nil {
		t.Errorf("he is %v, %v", got, err)
	}

	must(t, os.WriteFile(file, []byte("user other on nopass ~* +get\n"), 0o600))
	s.restart()
	s.hasUsers("default", "other")
}

func (s *store) hasUsers(want ...string) {
	s.t.Helper()
	got, err := s.client(s.leader()).Do(s.t.Context(), "ACL", "USERS").StringSlice()
	if err != nil || !slices.Equal(got, want) {
		s.t.Errorf("the users are %v, %v; want %v", got, err, want)
	}
}

// Who changes the password of default as the manual says, in the store and then in its settings, keeps his
// other users. So does who changes the setting alone.
func TestUsersOutliveThePassword(t *testing.T) {
	s := prepare(t)
	s.require("first")
	s.run()
	c := s.client(s.leader())
	must(t, c.Do(t.Context(), "ACL", "SETUSER", "writer", "on", ">secret").Err())
	must(t, c.ConfigSet(t.Context(), "requirepass", "second").Err())
	for _, password := range []string{"second", "third"} {
		s.require(password)
		s.restart()
		s.hasUsers("default", "writer")
		if err := s.client(s.leader()).Do(t.Context(), "AUTH", "first").Err(); err == nil {
			t.Errorf("beside %q the first password counts", password)
		}
	}
}

func (s *store) require(password string) {
	for n := range s.cfg {
		s.cfg[n].Router.Password = password
	}
}
