package router

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/status"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv/placement"
	"github.com/distributedstorage/ds/internal/ops/config"
	"github.com/distributedstorage/ds/internal/server"
	"github.com/distributedstorage/ds/internal/test/require"
	"github.com/distributedstorage/ds/internal/transport/link"
)

// With syncs of 1.2 s on the router's and all servers' disks, sessions are established, clients are served,
// and the slow disks are logged.
func TestSlowDisks(t *testing.T) {
	t.Parallel()
	slow := newFaultyDisk(".log")
	logs, seen := observer.New(zap.WarnLevel)
	cfg := testConfig(slow)
	cfg.Log = zap.New(logs)
	r := startReal(t, cfg)
	slow.delay.Store(int64(1200 * time.Millisecond))
	defer close(slow.healed) // before shutdown
	var starts sync.WaitGroup
	for n := range 3 {
		s := server.New(server.Config{
			Server: config.Server{Router: r.ServersAddr(), Number: placement.Server(n), Data: string(rune('a' + n))}, FS: slow, Log: cfg.Log,
		})
		t.Cleanup(s.TurnOff)
		starts.Go(func() {
			if err := s.Start(t.Context()); err != nil {
				t.Error(err)
			}
		})
	}
	starts.Wait()
	require.Eventually(t, "sessions of all servers", func() bool {
		list, err := r.Servers(t.Context())
		for i := range list {
			if list[i].State == status.Away {
				return false
			}
		}
		return err == nil
	})
	w := newSyncClient(r)
	do(t, w, command.Set, "k", "slowly", "OK")
	do(t, w, command.Get, "k", "", "slowly")
	for _, line := range []string{"slow disk sync", "the journal's disk is slow"} {
		if seen.FilterMessage(line).Len() == 0 {
			t.Errorf("the log lacks %q", line)
		}
	}
}

// A hung sync is logged while it is still running.
func TestHungSyncIsLogged(t *testing.T) {
	hangs := newFaultyDisk(".log")
	logs, seen := observer.New(zap.WarnLevel)
	cfg := testConfig(hangs)
	cfg.Log = zap.New(logs)
	r, _ := startWriting(t, cfg)
	hangs.delay.Store(int64(time.Hour))
	defer close(hangs.healed)
	r.step([]step.Input{{Kind: step.InRequest}})
	require.Eventually(t, "the warning", func() bool { return seen.FilterMessage("the journal's disk is slow").Len() > 0 })
}

// With one slow disk, other goroutines write the replies while the next sync runs. Each client still gets its replies,
// in order.
func TestRepliesOverlapSlowSyncs(t *testing.T) {
	t.Parallel()
	const clients, rounds = 10 * minClientsForOverlap, 20
	slow := newFaultyDisk("")
	cfg := testConfig(slow)
	cfg.OneDisk, cfg.Core.ServersOnJournalDisk = true, 1
	cfg.Core.Geometry.Servers, cfg.Core.Geometry.Duplication = 1, 0
	r := startReal(t, cfg)
	s := server.New(server.Config{FS: slow, Connect: r.ConnectLocal, Server: config.Server{Data: "server", Memory: 64 << 20}})
	require.NoError(t, s.Start(t.Context()))
	defer s.TurnOff()
	awaitServers(t, r, status.InSync)
	slow.delay.Store(int64(link.MinSyncForOverlap))
	defer close(slow.healed)
	var all sync.WaitGroup
	defer all.Wait()
	for n := range clients {
		conn := require.Dial(t, r.ClientsAddr())
		require.NoError(t, conn.SetDeadline(time.Now().Add(testTimeout)))
		all.Go(func() {
			for i := 1; i <= rounds; i++ {
				write(t, conn, fmt.Appendf(nil, "MSET a%d %d b%[1]d 0\r\n", n, i))
				require.ReadText(t, conn, "+OK\r\n")
				write(t, conn, fmt.Appendf(nil, "INCR c%d\r\nINCR a%[1]d\r\n", n))
				require.ReadText(t, conn, fmt.Sprintf(":%d\r\n:%d\r\n", i, i+1))
			}
		})
	}
}
