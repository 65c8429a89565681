package failover

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/router/raftnode"
	"github.com/distributedstorage/ds/internal/test/require"
	"github.com/distributedstorage/ds/internal/test/testbed"
)

// awaitReply repeats a command on router n until its reply or error contains the text.
func (s *store) awaitReply(n int, text string, command ...any) {
	s.t.Helper()
	client := s.client(n)
	hasText := func(ctx context.Context) (bool, string) {
		reply := fmt.Sprint(client.Do(ctx, command...).Result())
		return strings.Contains(reply, text), reply
	}
	require.NoError(s.t, testbed.Until(s.t.Context(), waitTimeout, fmt.Sprintf("%v says %q", command, text), hasText))
}

// JSON appears with the upgrade, which needs all three routers, and stays after a failover.
func TestUpgradeFormat(t *testing.T) {
	t.Parallel()
	s := prepare(t)
	for n := range s.cfg {
		s.cfg[n].Router.Core.Recreated = true
	}
	s.run()
	s.awaitReply(s.leader(), "ERR unknown command", "JSON.SET", "k", "$", "[1]")
	s.stop(0, 1, 2)
	s.start(0, 1)
	s.awaitReply(s.leader(), "or later on router 2 (not connected);", "DS", "FORMAT", "UPGRADE")
	s.start(2)
	lead := s.leader()
	s.awaitReply(lead, fmt.Sprint("level:", int(kv.NewestLevel)), "DS", "FORMAT", "UPGRADE")
	s.awaitReply(lead, "OK", "JSON.SET", "k", "$", "[1]")
	s.stop(lead)
	s.awaitReply(s.leader(), "[1]", "JSON.GET", "k")
}

func TestRouterLevelsFollowTheLatestReport(t *testing.T) {
	s := prepare(t)
	s.start(0)
	r := s.routers[0]
	for _, level := range []kv.FormatLevel{kv.LevelCollections, kv.NewestLevel, kv.LevelDocuments, kv.LevelStrings} {
		r.UpdatePeerState(1, raftnode.State{Level: level})
		want := step.RouterLevels{Unknown: 1 << 2}
		for higher := level + 1; higher <= kv.NewestLevel; higher++ {
			want.Lacking[higher] = 1 << 1
		}
		require.Equal(t, r.routerLevels(), want)
		require.Equal(t, want.CommonLevel(), level)
	}
}
