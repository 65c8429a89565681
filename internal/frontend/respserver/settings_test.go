package respserver

import (
	"testing"

	"github.com/distributedstorage/ds/internal/command/acl"
)

// What clients have changed on another router holds, unless this one was given another value since.
func TestChangedSettings(t *testing.T) {
	var s settings
	us := users{}
	us.mu.Users = acl.New("new")
	cfg := DefaultConfig("", nil, nil)
	cfg.Password = "new"
	cfg.Changed = []Change{{"timeout", "0", "7"}, {"requirepass", "old", "changed"}, {"gone", "", "x"}}
	s.init(&cfg, &us)
	if s.timeout() != 7 || us.mu.Authenticate(acl.Default, "new") == nil {
		t.Errorf("timeout %d, %s", s.timeout(), us.mu.All())
	}
}
