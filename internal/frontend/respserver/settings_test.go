package respserver

import (
	"testing"

	"github.com/distributedstorage/ds/internal/command/acl"
)

// A change made under an earlier leader applies, unless this router was started with a different value.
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
