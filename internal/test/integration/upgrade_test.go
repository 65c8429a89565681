package integration

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/client"
	"github.com/distributedstorage/ds/internal/test/testbed"
)

// Three routers of an earlier release are upgraded one at a time, and downgraded again, under writes. Each
// release leads two routers of the other one, and fills the empty volume of one.
func TestThreeRoutersUpgradeAndBack(t *testing.T) {
	old := programsOf(lastRelease(t))
	if !strings.Contains(help(t, old.Router), "--routers") {
		t.Skip("that release has one router")
	}
	t.Parallel()
	store, err := testbed.NewGroup(old, t.TempDir(), timings...)
	must(t, err)
	must(t, store.Start(context.Background()))
	onceOn(t, store, func(s *story) {
		must(t, s.client.Do(s.ctx, "ACL", "SETUSER", "app", "on", ">word", "~app:*", "+@read").Err())
		s.exchangeServers(binaries)
		for _, binary := range []string{binaries.Router, old.Router} {
			s.moveLead(0)
			s.restartRouter(2, binary, false)
			s.moveLead(2)
			s.restartRouter(0, s.Routers[0].Binary, true)
			s.restartRouter(1, binary, false)
			s.moveLead(0)
			s.moveLead(1)
			s.restartRouter(0, binary, false)
			if users, err := s.client.Do(s.ctx, "ACL", "USERS").StringSlice(); !slices.Contains(users, "app") {
				t.Errorf("the users are %v, %v", users, err)
			}
		}
	})
}

// restartRouter replaces the program of a router, with its volume or an empty one, and waits until it has
// caught up.
func (s *story) restartRouter(n int, binary string, emptyVolume bool) {
	s.Helper()
	p := s.Routers[n]
	must(s.T, p.Stop())
	s.progress()
	if emptyVolume {
		must(s.T, os.RemoveAll(p.Dir))
	}
	p.Binary = binary
	must(s.T, p.Start())
	s.says(p, "this router follows")
	s.routersCaughtUp()
}

// routersCaughtUp waits until no router is away or behind.
func (s *story) routersCaughtUp() {
	s.Helper()
	s.until("all routers have caught up", func(ctx context.Context) (bool, string) {
		reply, err := s.client.Do(ctx, "DS", "ROUTERS").Result()
		if err != nil {
			return false, err.Error()
		}
		routers, err := client.ParseRouters(reply)
		lags := func(r client.Router) bool { return r.State == client.Away || r.State == client.Behind }
		return err == nil && len(routers) == len(s.Routers) && !slices.ContainsFunc(routers, lags), fmt.Sprint(routers, err)
	})
}

// moveLead hands the leadership to a router, and waits until writes are acknowledged under it.
func (s *story) moveLead(n int) {
	s.Helper()
	s.routersCaughtUp()
	s.until(fmt.Sprintf("router %d leads", n), func(ctx context.Context) (bool, string) {
		if s.leader() == s.Routers[n] {
			return true, ""
		}
		return false, s.client.Do(ctx, "DS", "LEAD", n).String()
	})
	s.progress()
}
