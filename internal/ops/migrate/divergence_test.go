package migrate_test

import (
	"strings"
	"testing"
)

// This file has the cases in which repeating the source's changes does not give the source's data.

// TestRenamedFlushIsNoticed: the stream has a command under the name that the client has used.
func TestRenamedFlushIsNoticed(t *testing.T) {
	t.Parallel()
	for _, flush := range []string{"wipe", "wipe async"} {
		t.Run(flush, func(t *testing.T) {
			source, store := startPair(t, "--rename-command", "FLUSHALL", "wipe")
			source.do(0, "MSET n 10 async 1")
			m := newMigration(t, source.addr, store.addr, replicating).start().awaitSync()
			source.do(0, "INCR async")
			if m.awaitSync(); !strings.HasPrefix(source.syncs(), "sync_full:1 ") {
				t.Error(source.syncs())
			}
			source.do(0, "%s", flush)
			m.stop()
			assertError(t, m.awaitEnd(), "has lost 2 of 2 keys")
		})
	}
}
