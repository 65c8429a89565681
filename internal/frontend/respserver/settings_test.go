package respserver

import (
	"slices"
	"testing"

	"github.com/distributedstorage/ds/internal/command/acl"
	"github.com/distributedstorage/ds/internal/frontend/resp"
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

// A change by alias is stored under the setting's name, so that the next leader finds only the latest value.
func TestSettingAlias(t *testing.T) {
	var first, next settings
	us := users{}
	us.mu.Users = acl.New("")
	cfg := DefaultConfig("", nil, nil)
	cfg.BusyMillis = 5000
	cfg.Change = func(c Change) { cfg.Changed = append(cfg.Changed, c) }
	first.init(&cfg, &us)
	err := first.set([]resp.Setting{{Name: "lua-time-limit", Value: "70"}})
	if err != nil || !slices.Equal(cfg.Changed, []Change{{"busy-reply-threshold", "5000", "70"}}) {
		t.Fatalf("stored %v, error %v", cfg.Changed, err)
	}
	next.init(&cfg, &us)
	for _, name := range []string{"busy-reply-threshold", "lua-time-limit"} {
		if !slices.Contains(next.list(), resp.Setting{Name: name, Value: "70"}) || next.busyThreshold.Load() != 70 {
			t.Errorf("%s is not 70: %d in effect, %v", name, next.busyThreshold.Load(), next.list())
		}
	}
}
