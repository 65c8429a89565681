package resp

import (
	"fmt"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/coord/status"
	"github.com/distributedstorage/ds/internal/test/require"
)

func TestNewStoreWithholdsOnlyData(t *testing.T) {
	const tool = "CLIENT SETNAME dsctl | "
	for lines, isWithheld := range map[string]bool{
		"GET k": true, "SET k v": true, "FLUSHALL": true, "WATCH k": true, "MULTI | SET k v": true, "EVAL return 0": true,
		"BLPOP k 0": true, "SCAN 0": true, "DBSIZE": true, "FT.SEARCH i *": true, "SAVE": true, "BGSAVE": true, "SYNC": true,
		tool + "DS SNAPSHOT ALL READ": true, tool + "GET k": false, tool + "SET k v": false, tool + "INFO": false,
		"PING": false, "HELLO 3": false, "SELECT 1": false, "PUBLISH c m": false, "SUBSCRIBE c": false, "NONSENSE": false,
	} {
		r := newRig(nil)
		r.setRole(status.Primary, CheckNewStore)
		if got := r.callLines(lines); strings.Contains(got, "LOADING new") != isWithheld {
			t.Errorf("%s: got %q; it should be refused: %t", lines, got, isWithheld)
		}

		r = newRig(nil)
		r.setRole(status.Primary, CheckNewStore|CheckNewStoreWait)
		if got := r.callLines(lines); r.s.State().Paused != isWithheld || strings.Contains(got, "LOADING new") {
			t.Errorf("%s: got %q; it should wait: %t", lines, got, isWithheld)
		}
		r.setRole(status.Primary, 0)
		require.Equal(t, r.s.Runnable(), isWithheld)
	}
}

func TestNewStoreIsNoMaster(t *testing.T) {
	for _, line := range []string{"ROLE", "INFO replication"} {
		r := newRig(nil)
		r.setRole(status.Primary, CheckNewStore)
		require.Equal(t, strings.Contains(r.callLines(line), "slave "), true)
		r.setRole(status.Primary, CheckNewStore|CheckNewStoreWait)
		r.callLines(line)
		require.Equal(t, r.s.State().Paused, true)
	}
}

func TestOnlyANewStoreCommitsTheMarksOfARestore(t *testing.T) {
	for name, want := range map[string]string{RestoreName: "[true]", RestoredName: "[false]"} {
		line := "CLIENT SETNAME " + name
		r := newRig(nil)
		r.host.durable = true
		require.Equal(t, r.callLines(line), "+OK")
		r.setRole(status.Primary, CheckNewStore|CheckNewStoreWait)
		require.Equal(t, r.callLines(line), "")
		require.Equal(t, len(r.host.restores)+r.host.commits, 0)

		r = newRig(nil)
		r.host.durable = true
		r.setRole(status.Primary, CheckNewStore)
		require.Equal(t, r.callLines("CLIENT SETNAME app | "+line), "+OK")
		require.Equal(t, fmt.Sprint(r.host.restores), want)
		require.Equal(t, r.host.commits, 1)
	}
}
