package transfer_test

import (
	"errors"
	"net"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/distributedstorage/ds/embed"
	"github.com/distributedstorage/ds/internal/datatools/respclient"
	"github.com/distributedstorage/ds/internal/datatools/transfer"
	"github.com/distributedstorage/ds/internal/test/fakerouter"
	"github.com/distributedstorage/ds/internal/test/require"
	"github.com/distributedstorage/ds/internal/test/testbed"
)

// TestFailover cuts all connections in the middle of a restore and of a backup. Each one finds the store
// again behind a router without a leader and one whose port is closed.
func TestFailover(t *testing.T) {
	t.Parallel()
	c := startStore(t, embed.RouterConfig{})
	db := connect(t, c)
	leaderless := fakerouter.Start(t, "127.0.0.1:0")
	leaderless.SetReplyToAll(fakerouter.Error("LOADING no router leads"))
	a := transfer.Address{Host: leaderless.Addr() + "," + testbed.FreePort().String() + "," + addressOf(c).Host}
	restarts := 0
	cutOnce := func() transfer.Options {
		o, cut := quiet(), sync.OnceFunc(func() { require.NoError(t, db.ClientKillByFilter(t.Context(), "TYPE", "normal").Err()) })
		o.Progress, o.Note = func(int64, int64) { cut() }, func(string) { restarts++ }
		return o
	}
	if res, err := transfer.Restore(t.Context(), a, require.WriteTempFile(t, kilobytes("k", 1200)), false, cutOnce()); err != nil || res.Keys != 1200 {
		t.Fatalf("%+v, %v", res, err)
	}
	path := filepath.Join(t.TempDir(), "b.rdb")
	require.Success(t)(transfer.Backup(t.Context(), a, path, cutOnce()))
	if n := len(readBackup(t, path)); n != 1200 || restarts != 2 {
		t.Errorf("%d keys after %d restarts", n, restarts)
	}
}

// TestWaitsForALeader has the only router answer LOADING, or refuse connections, until the backup has
// noticed.
func TestWaitsForALeader(t *testing.T) {
	for _, closed := range []bool{false, true} {
		r := fakerouter.Start(t, testbed.FreePort().String())
		r.SetReplyToAll(fakerouter.Error("LOADING no router leads"))
		a := transfer.Address{Host: r.Addr()}
		if closed {
			r.Stop()
		}
		a.Waiting = func(string) {
			if closed {
				r = fakerouter.Start(t, a.Host)
			}
			r.SetReplyToAll(fakerouter.Error("ERR the leader is back"))
		}
		if _, err := transfer.Backup(t.Context(), a, filepath.Join(t.TempDir(), "b"), quiet()); err == nil || !strings.Contains(err.Error(), "the leader is back") {
			t.Errorf("closed port %v: %v", closed, err)
		}
	}
}

// TestIdleTimeout stalls a backup until the store has closed a connection that was opened after its own.
func TestIdleTimeout(t *testing.T) {
	t.Parallel()
	c := startStore(t, embed.RouterConfig{})
	db := connect(t, c)
	fill(t, db, 10, "v")
	require.NoError(t, db.ConfigSet(t.Context(), "timeout", "1").Err())
	o := quiet()
	stall := sync.OnceFunc(func() {
		idle, err := net.Dial("tcp", addressOf(c).Host)
		require.NoError(t, err)
		defer idle.Close()
		_, _ = idle.Read(make([]byte, 1))
	})
	o.Progress, o.Note = func(int64, int64) { stall() }, func(text string) { t.Error(text) }
	require.Success(t)(transfer.Backup(t.Context(), addressOf(c), filepath.Join(t.TempDir(), "b"), o))
}

// TestRestoreTimesOut has the store take a write and never answer it.
func TestRestoreTimesOut(t *testing.T) {
	t.Parallel()
	r := fakerouter.Start(t, "127.0.0.1:0")
	for _, line := range []string{"TIME", "EXISTS k", "CONFIG GET proto-max-bulk-len maxmemory maxmemory-policy"} {
		r.SetReply(line, []any{})
	}
	r.SetReply("SET k v", func() any { <-t.Context().Done(); return fakerouter.Hangup })
	a := transfer.Address{Host: r.Addr(), Timeout: 300 * time.Millisecond}
	_, err := transfer.Restore(t.Context(), a, require.WriteTempFile(t, `{"key":"k","value":"v"}`), true, quiet())
	if !errors.Is(err, respclient.ErrSilent) && !errors.As(err, new(transfer.Unreachable)) { // the latter on a stalled machine
		t.Error(err)
	}
}

func TestBackupWithLimitedPermissions(t *testing.T) {
	t.Parallel()
	c := startStore(t, embed.RouterConfig{})
	db := connect(t, c)
	fill(t, db, 10, "v")
	a := transfer.Address{Host: addressOf(c).Host, User: "backup", Password: "pw"}
	require.NoError(t, db.ACLSetUser(t.Context(), "backup", "on", ">pw", "~*", "+@read", "+@connection", "-@dangerous").Err())
	if n := len(backup(t, a)); n != 10 {
		t.Errorf("%d keys", n)
	}
	require.NoError(t, db.ACLSetUser(t.Context(), "backup", "resetkeys", "~k1").Err())
	_, err := transfer.Backup(t.Context(), a, filepath.Join(t.TempDir(), "b"), quiet())
	require.ErrorContains(t, err, "NOPERM") // a user that may not read every key
}
