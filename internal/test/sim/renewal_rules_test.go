package sim

import (
	"slices"
	"strings"

	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv/delta"
	"github.com/distributedstorage/ds/internal/test/planted"
)

// renewalChecks are the ruleChecks for writes that reach the archive or a server without their value.
var renewalChecks = []ruleCheck{
	{"a lagging standby keeps a session that is renewed", withStandby(renewBehindStandby), []planted.Bug{"StandbyCollectsRenewable", "RenewalMissesExpired"}},
	{"also if its value arrives after its expiry", withStandby(renewLateValue), []planted.Bug{"StandbyDropsExpired"}},
	{"a changed value of the same length is no renewal", withStandby(changeSession), []planted.Bug{"ChangeFedAsRenewal"}},
	{"a base has whole records", withStandby(renewInBase), []planted.Bug{"RenewalInBase"}},
	{"a catch-up has whole records", withStandby(renewInCatchUp), []planted.Bug{"RenewalInCatchUp"}},
	{"a session that is about to expire is fed whole", withStandby(renewAtLastMoment), []planted.Bug{"RenewalAtExpiry"}},
	{"a promoted store first feeds a session whole", withStandby(renewAfterPromotion), []planted.Bug{"InheritedRenewed"}},
	{"a renewal follows the value that it renews", withStandby(renewBeforeCut), []planted.Bug{"RenewalPassesValue"}},
}

var session = strings.Repeat("s", delta.MinValue)

// expectRenewals checks the number of renewals in the segments.
func (x *twoSites) expectRenewals(segments []Segment, want int) {
	got := 0
	for _, s := range segments {
		got += len(slices.DeleteFunc(slices.Clone(s.Records), func(r *Archived) bool { return !r.Renewal }))
	}
	x.expect(got == want, "the feed has %d renewals, want %d", got, want)
}

// do runs a command on one key in a round, as a client's single command does.
func (s *site) do(line string) { s.call(clientConn, commandInput(line)) }

func renewBehindStandby(x *twoSites) {
	x.primary.run("set s " + session + " px 2000")
	x.catchUp()
	x.primary.do("persist s")
	x.standby.Pass(100_000)
	x.catchUp()
	x.expectRenewals(x.Segments, 1)
	x.expectReply("get s", session)
	x.expect(x.Deltas > 0, "the servers got the whole value")
}

func renewLateValue(x *twoSites) {
	x.primary.run("set s " + session + " px 2000")
	x.standby.Pass(5000)
	x.catchUp()
	x.expectReply("exists s", "0")
	x.primary.do("persist s")
	x.catchUp()
	x.expectRenewals(x.Segments, 1)
	x.expectReply("get s", session)
}

func changeSession(x *twoSites) {
	x.primary.run("set s " + session)
	x.catchUp()
	x.primary.run("getset s " + strings.ToUpper(session))
	x.catchUp()
	x.expectSame("get s")
}

func renewInBase(x *twoSites) {
	x.primary.run("set s " + session + " px 600000")
	x.catchUp()
	base := FeedRequest(step.FeedBase, nil)
	suspend := FeedRequest(step.FeedRead, nil)
	suspend.M |= step.FeedNoScan
	x.Router.Step(suspend, base)
	x.primary.do("persist s")
	x.catchUp()
	x.expectRenewals(x.Segments, 0)
}

func renewInCatchUp(x *twoSites) {
	x.disconnect()
	x.primary.run("set s " + session + " px 600000")
	x.primary.run("get s")
	x.Truncate(len(x.Segments))
	position := x.Position(len(x.Segments))
	x.Router.Step(FeedRequest(step.FeedOpen, position), FeedRequest(step.FeedRead, position), commandInput("persist s"))
	x.catchUp()
	x.expectRenewals(x.Segments, 0)
}

func renewAtLastMoment(x *twoSites) {
	x.primary.run("set s " + session + " px 700")
	x.catchUp()
	x.primary.do("persist s")
	x.catchUp()
	x.expectRenewals(x.Segments, 0)
	x.expectReply("get s", session)
}

func renewAfterPromotion(x *twoSites) {
	x.primary.run("set s " + session + " px 600000")
	x.catchUp()
	next := x.readOn(x.promoteAtPoint())
	for renewals, line := range []string{"pexpire s 900000", "persist s"} {
		x.standby.run(line)
		next.follow(2000)
		x.expectRenewals(next.Segments, renewals)
	}
}

func renewBeforeCut(x *twoSites) {
	x.primary.do("set s " + session)
	x.primary.run("pexpire s 600000")
	x.catchUp()
	x.expectReply("get s", session)
	x.expectSame("pexpiretime s")
}
