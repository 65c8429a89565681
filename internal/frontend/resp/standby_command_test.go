package resp

import (
	"bytes"
	"reflect"
	"strconv"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/coord/follow"
	"github.com/distributedstorage/ds/internal/coord/status"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/fault"
	"github.com/distributedstorage/ds/internal/test/require"
)

const readOnlyReply = "-READONLY You can't write against a read only replica."

func (r *rig) setRole(role status.Role, checks Checks) { r.host.role, r.host.pause = role, checks }

func (r *rig) callLines(lines string) string {
	r.feed([]byte(strings.ReplaceAll(lines, " | ", "\r\n") + "\r\n"))
	return oneLine(r.takeOutput())
}

// The replies are those of a replica of Redis 7.0.
func TestReplicaRefusesWrites(t *testing.T) {
	for lines, want := range map[string]string{
		"SET k v":                   readOnlyReply,
		"GETEX k":                   readOnlyReply,
		"FLUSHALL":                  readOnlyReply,
		"FUNCTION FLUSH":            readOnlyReply,
		"SCRIPT FLUSH":              "+OK",
		"PUBLISH c m":               ":0",
		"MULTI | GET k | EXEC":      "+OK +QUEUED *1 $-1",
		"MULTI | SET k v | EXEC":    "+OK " + readOnlyReply + " -" + errExecAbort,
		"MULTI | PFCOUNT k | EXEC":  "+OK +QUEUED *1 :0",
		"MULTI | FUNCTION FLUSH":    "+OK " + readOnlyReply,
		"TOUCH k | OBJECT IDLETIME": ":0 -ERR wrong number of arguments for 'object|idletime' command",
	} {
		r := newRig(nil)
		r.setRole(status.AtPoint, CheckReplica)
		expect(t, r.callLines(lines), want)
	}
}

func TestRoleChangesAfterAdmission(t *testing.T) {
	r := newRig(nil)
	r.callLines("MULTI | SET k v")
	r.setRole(status.Demoted, CheckReplica|CheckDemoted)
	expect(t, r.callLines("EXEC"), "-"+errExecAbortPrefix+readOnlyReply[1:])

	r.setRole(status.Demoted, 0)
	expect(t, r.callLines("FUNCTION FLUSH"), readOnlyReply)
}

func TestDemotedStoreTurnsSubscribersAway(t *testing.T) {
	r := newRig(nil)
	r.setRole(status.Demoted, CheckReplica|CheckDemoted)
	expect(t, r.callLines("PUBLISH c m"), readOnlyReply)
	require.Equal(t, r.s.Closing(), false)
	expect(t, r.callLines("PSUBSCRIBE *"), readOnlyReply)
	require.Equal(t, r.s.Closing(), true)
}

func TestSwitchoverDelaysOnlyCommandsOnData(t *testing.T) {
	const demoted = CheckReplica | CheckDemoted
	for lines, waits := range map[string]bool{
		"GET k": true, "SET k v": true, "FLUSHALL": true, "WATCH k": true, "MULTI | SET k v": true, "MULTI | EXEC": true,
		"EVAL return 0": true, "PUBLISH c m": true, "SUBSCRIBE c": true, "BLPOP k 0": true,
		"SCAN 0": true, "KEYS *": true, "DBSIZE": true, "RANDOMKEY": true, "CLUSTER COUNTKEYSINSLOT 0": true,
		"FT.SEARCH i *": true, "FT.INFO i": true,
		"PING": false, "INFO replication": false, "ROLE": false, "HELLO 3": false, "SELECT 1": false, "QUIT": false,
		"DS ROUTERS": false, "NONSENSE": false, "CLIENT SETNAME dsctl | GET k": false,
	} {
		r := newRig(nil)
		r.setRole(status.Demoted, demoted|CheckSwitchover)
		if early := r.callLines(lines); r.s.State().Paused != waits || strings.Contains(early, "READONLY") {
			t.Errorf("%s: got %q; it should wait: %t", lines, early, waits)
		}
		r.setRole(status.Demoted, demoted)
		require.Equal(t, r.s.Runnable(), waits)
	}
}

func TestPauseDelaysOnlyTheStartOfABatch(t *testing.T) {
	r := newRig(nil)
	r.setRole(status.Applying, CheckReplica|CheckPauseWrites)
	expect(t, r.callLines("DS APPLY DELETE 0 k | DS STANDBY SET standby 2 0 p | DS STANDBY SET loading 2 0 p"), "+OK +OK")
}

func TestPlannedDemotionWaitsForTheHost(t *testing.T) {
	r := newRig(nil)
	expect(t, r.callLines("DS STANDBY DEMOTE place"), "")
	in := r.host.afterReceipts[0]
	row, _ := status.DecodeRoleRow(in.Value)
	require.Equal(t, row.Role.String()+" "+string(row.Place), "demoted place")
	r.s.Complete(&step.Reply{Tag: in.Tag}, nil)
	r.collect()
	expect(t, oneLine(r.takeOutput()), "+OK")
}

func TestApplierSendsMalformedCommands(t *testing.T) {
	for _, line := range []string{
		"STANDBY SET king 0 0 p", "STANDBY SET loading -1 0 p", "STANDBY SET loading 0 1048576 p", "STANDBY DEMOTE",
		"APPLY SET 0 k", "APPLY SET 0 k 256 0 0 0 v", "APPLY DELETE 65536 k", "APPLY DELETE -1 k", "APPLY SWAP 0 x", "APPLY ERASE 0",
		"APPLY RENEW 0 k 0 0 0", "APPLY RENEW 0 k 0 0 0 0 v", "APPLY RENEW 0 k 256 0 0 0", "APPLY RENEW 0 k 0 0 0 -1",
	} {
		expect(t, newRig(nil).callLines("DS "+line), "-ERR syntax error")
	}
	pageKey := strings.Repeat("\x01", 16)
	for _, c := range []struct {
		db         kv.DB
		key, value string
		storedType kv.Type
		want       string
	}{
		{0, "k", "v", kv.TypeString, "+OK"},
		{0, "k", "\x00\x04\x00\x00\x01v", kv.TypeList, "+OK"},
		{kv.Pages, pageKey, "\x00\x00\x01v", kv.TypeString, "+OK"},
		{0, "k", "v", kv.Types, "out of range"},
		{0, "k", "", kv.TypeList, "collection is malformed"},
		{0, "k", "\x01", kv.TypeList, "collection is malformed"},
		{0, "k", "\x00\x04\x00\x00\x02v", kv.TypeList, "collection is malformed"},
		{0, "k", "\x00\x04\x00\x00\x01v", kv.TypeExpiringHash, "collection is malformed"},
		{kv.Pages, "short", "\x00", kv.TypeString, "key is malformed"},
		{kv.Pages, pageKey, "\x01\x00\x01v", kv.TypeString, "page is malformed"},
	} {
		apply := func(sum uint64) string {
			return newRig(nil).call("DS", "APPLY", "SET", strconv.Itoa(int(c.db)), c.key, strconv.Itoa(int(c.storedType)), "0", "0", strconv.FormatUint(sum, 10), c.value)
		}
		sum := kv.Checksum(kv.Live, 0, []byte(c.value))
		if got := apply(sum); !strings.Contains(got, c.want) {
			t.Errorf("%q of type %d: got %q, want %q", c.value, c.storedType, got, c.want)
		}
		require.Equal(t, strings.HasPrefix(apply(sum+1), "-ERR invalid record"), true)
	}
}

func TestOnlySomeRecordsAreRenewed(t *testing.T) {
	const refused = "-ERR invalid record: no such record is renewed"
	for storedType := range kv.Types + 1 {
		want := "+OK"
		if storedType == kv.Types || storedType.HasExpiringFields() {
			want = refused
		}
		expect(t, newRig(nil).callLines("DS APPLY RENEW 0 k "+strconv.Itoa(int(storedType))+" 1 0 0"), want)
	}
	expect(t, newRig(nil).callLines("DS APPLY RENEW 0 k 0 -1 0 0"), refused)
}

func TestLibrariesOfAStandby(t *testing.T) {
	r := newRig(nil)
	r.setRole(status.Applying, CheckReplica)
	expect(t, oneLine(r.call("DS", "LIBRARIES", "#!lua name=broken\n(")), "+OK")
	require.Equal(t, r.host.scripts.Libraries().Named("broken").Failure != "", true)
	require.Equal(t, strings.HasPrefix(r.call("DS", "LIBRARIES", "no library"), "-ERR"), true)

	r.hold = true
	r.call("DS", "LIBRARIES")
	r.held[0].r.Code = step.ReplyFault
	r.release()
	require.Equal(t, r.host.scripts.Libraries().Has("broken"), true)
}

func TestApplierNeedsAllKeys(t *testing.T) {
	r := newRig(nil)
	r.callLines("ACL SETUSER u on nopass +@all ~own:* | AUTH u p")
	for _, line := range []string{"DS APPLY DELETE 0 own:k", "DS LIBRARIES"} {
		require.Equal(t, strings.HasPrefix(r.callLines(line), "-NOPERM"), true)
	}
}

func TestEveryArgumentOfAnActionIsApplied(t *testing.T) {
	k, v := []byte("k"), []byte("v")
	for line, want := range map[string]follow.Action{
		"SET 1 k 2 3 -4 18446744073709551615 v": {
			Kind: step.ApplySet, DB: 1, Key: k, Type: 2, Expiry: 3, WallOffset: -4, Checksum: 1<<64 - 1, Value: v,
		},
		"LOST 1 k 2 3 4 5":   {Kind: step.ApplyLost, DB: 1, Key: k, Type: 2, Expiry: 3, WallOffset: 4, Checksum: 5},
		"renew 1 k 2 3 -4 5": {Kind: step.ApplyRenew, DB: 1, Key: k, Type: 2, Expiry: 3, WallOffset: -4, Checksum: 5},
		"DELETE 1 k":         {Kind: step.ApplyDelete, DB: 1, Key: k},
		"FLUSH 1":            {Kind: step.ApplyFlush, DB: 1},
		"SWAP 1 2":           {Kind: step.ApplySwap, DB: 1, N: 2},
		"CLEAR 7":            {Kind: step.ApplyClear, N: 7},
	} {
		words := bytes.Fields([]byte(line))
		if got, ok := parseAction(words[0], words[1:]); !ok || !reflect.DeepEqual(got, want) {
			t.Errorf("%s is parsed as %+v, %v", line, got, ok)
		}
	}
}

// After a demotion, a worker must reconnect to find the new primary. After an abandoned command, a later one would
// run out of order.
func TestFaultsThatEndTheSession(t *testing.T) {
	for kind, ends := range map[fault.Kind]bool{fault.RoleChanged: true, fault.Abandoned: true, fault.NoServer: false} {
		r := newRig(nil)
		r.hold = true
		r.callLines("BLPOP q 0 | SET later v")
		r.held[0].r.Code, r.held[0].r.Fault = step.ReplyFault, kind
		r.hold = false
		r.release()
		r.resume()
		require.Equal(t, r.s.Closing(), ends)
		require.Equal(t, strings.Contains(r.takeOutput(), "+OK"), !ends)
	}
}
