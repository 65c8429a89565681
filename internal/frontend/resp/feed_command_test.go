package resp

import (
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/test/require"
)

func TestFeedNeedsReadAccessToAllKeys(t *testing.T) {
	const denied = "-NOPERM this command needs permission to read all keys (%R~*)"
	for rules, want := range map[string]string{
		"+ds|feed,%R~*": "+OK", "(+ds|feed ~*)": "+OK",
		"+@all": denied, "+@all,~app:*": denied, "+@all,%W~*": denied, "+ds|feed,(+get ~*)": denied,
	} {
		r := newRig(nil)
		r.call(strings.Split("ACL,SETUSER,u,on,nopass,"+rules, ",")...)
		r.call("AUTH", "u", "x")
		expect(t, rules+oneLine(r.call("DS", "FEED", "READ", "")), rules+want)
	}
}

func TestPollingIsNotClientTraffic(t *testing.T) {
	r := newRig(func(l *Limits) { l.MaxValue = 10 })
	r.host.slowLogThreshold = 0
	r.host.broker.Monitor(2, true)
	expect(t, oneLine(r.call("DS", "FEED", "READ", "a long position")), "+OK") // the rig would add MONITOR's lines
	expect(t, oneLine(r.call("DS", "ARCHIVE", "REPORT", `{"location":"s3://b"}`)), "+OK")
	require.Equal(t, len(r.host.slow), 0)
	require.Equal(t, r.host.counters.Calls(), 0)
	require.Equal(t, r.host.counters.Histograms(), NewCounters().Histograms())
}

func TestFeedReadOptions(t *testing.T) {
	const both = step.FeedNoScan | step.FeedRenewals
	for options, want := range map[string]int64{
		"": 0, "NOSCAN": step.FeedNoScan, "renewals": step.FeedRenewals, "NOSCAN RENEWALS": both, "RENEWALS noscan": both,
	} {
		inputs := newRig(nil).s.Feed([]byte("DS FEED READ position "+options+"\r\n"), nil)
		require.Equal(t, len(inputs), 1)
		require.Equal(t, [2]int64{inputs[0].N, inputs[0].M}, [2]int64{step.FeedRead, want})
	}
	for _, line := range []string{"READ", "READ position RENEWAL", "READ position NOSCAN x", "BASE RENEWALS"} {
		expect(t, newRig(nil).callLines("DS FEED "+line), "-ERR syntax error")
	}
}
