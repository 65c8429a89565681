package campaign

import (
	"encoding/json"
	"slices"
	"strconv"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/status"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/test/sim"
)

// applier is a connection that copies restore points to the standby, as the archiver does. It ends at its first
// error, and another takes its place. It does not notice that another has claimed the standby.
type applier struct {
	client *collectionClient
	state  *status.Standby // as last seen; nil until its claim has succeeded

	batch     sim.Batch  // the requests that it has yet to send
	beginning bool       // that is only the first request of a batch
	from      *sim.Point // nil for a reload
	target    int        // the number of the batch's point

	window   int // limit of inFlight
	inFlight int
	failed   bool
	stalled  int // turns that it omits
}

// hasRequest reports whether the current stage of the batch has another request.
func (a *applier) hasRequest() bool { return !a.failed && len(a.batch) > 0 && len(a.batch[0]) > 0 }

// runAppliers gives the appliers some turns, with the events between them. Clients read meanwhile. The requests of
// the last turn stay in flight.
func (sb *standby) runAppliers(turns int) {
	for left := turns; sb.out.Failure == nil; left-- {
		sent := sb.takeTurn()
		if !sent || left == 1 {
			return
		}
		if sb.servesReaders() && sb.rng.IntN(left) == 0 {
			sb.readers.startRead()
		}
		sb.world.Settle()
	}
}

// takeTurn lets each applier send what it can, and reports whether one has.
func (sb *standby) takeTurn() (sent bool) {
	sb.appliers = slices.DeleteFunc(sb.appliers, func(a *applier) bool {
		ended := a.failed || a.client.hasLostCore()
		if ended {
			sb.disconnect(a.client)
		}
		return ended
	})
	if len(sb.appliers) == 0 {
		return sb.addApplier()
	}
	for _, a := range sb.appliers {
		a.stalled--
		if a.stalled < 0 {
			sent = sb.continueBatch(a) || sent
		}
	}
	return sent
}

// addApplier starts an applier, and reports whether a core has accepted its connection.
func (sb *standby) addApplier() bool {
	client := sb.connect()
	if client == nil || sb.promoted {
		return false
	}
	a := &applier{client: client, window: pick(sb.rng, 1, 3, 3, 20), batch: sim.Batch{{sim.StandbyRequest(step.StandbyClaim)}}}
	sb.appliers = append(sb.appliers, a)
	return sb.continueBatch(a)
}

// continueBatch sends an applier's next requests, and reports whether there were any.
func (sb *standby) continueBatch(a *applier) (sent bool) {
	for a.inFlight == 0 && len(a.batch) > 0 && len(a.batch[0]) == 0 {
		a.batch = a.batch[1:]
	}
	if len(a.batch) == 0 && !a.failed {
		sb.planBatch(a)
	}
	for n := a.window - a.inFlight; n > 0 && a.hasRequest() && a.client.maySend(); n-- {
		in := a.batch[0][0]
		a.batch[0] = a.batch[0][1:]
		sb.sendAsApplier(a, in)
		sent = true
	}
	return sent
}

// planBatch gives an idle applier its next requests: those of a batch to the latest point, or else the promotion.
func (sb *standby) planBatch(a *applier) {
	points := sb.readers.points
	switch {
	case len(points) == 0, sb.promoted:
	case a.beginning:
		var err error
		a.batch, err = points[a.target].PlanBatch(a.state, a.from, []byte(strconv.Itoa(a.target)))
		a.beginning = false
		sb.must(err)
	case findPoint(a.state) != len(points)-1 || a.state.Role != status.AtPoint:
		a.target, a.beginning = len(points)-1, true
		a.from = sb.findStart(a)
		a.batch = sim.Batch{{points[a.target].BeginBatch(a.state, a.from)}}
	case sb.promoting:
		a.batch = sim.Batch{{step.SetRoleAt(status.RoleRow{Role: status.Primary}, 0, sb.lastPoint().Cut)}}
	}
}

// findPoint returns the number of a standby's restore point, or -1.
func findPoint(state *status.Standby) int {
	n, err := strconv.Atoi(string(state.Place))
	if state.PointAt == 0 || err != nil {
		return -1
	}
	return n
}

// findStart returns the point from which an applier's batch continues, or nil if it must reload. The run's archive
// can lose segments, of which an interrupted batch may have applied a part.
func (sb *standby) findStart(a *applier) *sim.Point {
	from, points := findPoint(a.state), sb.readers.points
	if from < 0 {
		sb.lacksValue = false
	}
	if from < 0 || sb.lacksValue {
		return nil
	}
	for _, p := range points[from:] {
		if !points[a.target].Continues(p.Point) {
			sb.cover(stateStandbyReloaded)
			return nil
		}
	}
	if a.state.Role == status.Applying {
		sb.cover(stateStandbyRepeated)
	}
	return points[from].Point
}

// sendAsApplier sends a request, and tells the checkers what it allows.
func (sb *standby) sendAsApplier(a *applier, in step.Input) {
	deposed := a.state != nil && a.client.conn < sb.claimant.conn && a.client.incarnation <= sb.claimant.incarnation
	if deposed {
		sb.cover(stateStandbyDeposed)
	}
	ended := func() {}
	switch row, _ := status.DecodeRoleRow(in.Value); {
	case deposed && a.client.incarnation == sb.claimant.incarnation:
	case in.Op == step.OpApply: // a deposed leader may still write to a server, and the repeated batch overwrites that
		ended = sb.records.permit(a.client.router, sb.readers.points[a.target], &in)
	case in.N == step.StandbySet && row.Role == status.Applying:
		sb.records.extendPermits(a.client.router, uint64(in.M))
	case in.N == step.StandbySet && row.Role == status.AtPoint:
		sb.readers.points[a.target].offered = true
	case in.N == step.StandbySet && row.Role == status.Primary:
		sb.records.allowOwnWrites()
	}
	sb.tracef("applier %d: operation %d, action %d, %d, database %d, %q", a.client.conn, in.Op, in.Apply, in.N, in.DB, in.Key)
	a.inFlight++
	sb.send(a.client, in, func(rp *step.Reply, body []byte) {
		ended()
		a.inFlight--
		switch {
		case rp.Code == step.ReplyFault || rp.Code == command.Error:
			sb.tracef("applier %d fails: %s%s", a.client.conn, rp.Fault.Prefix(), rp.Text)
			a.failed = true
			if rp.Text == command.ErrNoValue {
				sb.noteMissingValue(&in)
			}
		case deposed:
			sb.failf("STANDBY", "", "a deposed applier's request succeeds: operation %d, action %d", in.Op, in.Apply)
		case in.Op == step.OpStandby:
			sb.handleState(a, body)
		case in.Apply == step.ApplyRenew:
			sb.cover(stateStandbyRenewed)
		case in.Apply == step.ApplySwap:
			sb.cover(stateStandbySwapped)
		case in.Apply == step.ApplyFlush && in.DB != step.AllDatabases:
			sb.cover(stateStandbyFlushed)
		}
	})
}

// noteMissingValue makes the next batch a reload. Only a read that has stored the key's expiry, or a lost
// volume, explains that a renewal finds no value.
func (sb *standby) noteMissingValue(in *step.Input) {
	sb.lacksValue = true
	wasReread := len(sb.records.permits[rereadOf(string(in.Key))]) > 0
	if !wasReread && !sb.records.lostVolume {
		sb.failf("STANDBY", string(in.Key), "the standby lacks the value of %q, which is renewed", in.Key)
	}
}

// handleState handles the reply to a claim or to a change of the role.
func (sb *standby) handleState(a *applier, body []byte) {
	isClaim := a.state == nil
	a.state = &status.Standby{}
	sb.must(json.Unmarshal(body, a.state))
	sb.tracef("applier %d: the role is %s, at point %d", a.client.conn, a.state.Role, findPoint(a.state))
	switch role := a.state.Role; {
	case role == status.Primary && sb.promoting && sb.following:
		sb.promoted = true
	case role == status.Primary && sb.following:
		sb.failf("STANDBY", "", "the standby has become a primary by itself")
	case role == status.AtPoint && findPoint(a.state) > sb.readers.floor:
		sb.readers.floor = findPoint(a.state)
		sb.batches++
	}
	if isClaim && a.client.conn > sb.claimant.conn {
		sb.claimant = *a.client
	}
	if !isClaim && !sb.following {
		sb.following = true
		sb.records.forbidOwnWrites(a.client.router)
	}
}
