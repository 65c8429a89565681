package campaign

import (
	"math/rand/v2"
	"strings"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/test/sim"
)

// dumpReader takes one dump after another until the run heals, and checks each as a restore point. It also
// stalls, so that its backlog overflows.
type dumpReader struct {
	*feedChecker
	rng *rand.Rand

	router      *sim.Router // that has its dump, or nil
	incarnation int         // of that router
	idleSteps   int         // until its next request
}

func (dr *dumpReader) appendRequest(rt *sim.Router, batch []step.Input, mayOpen bool) []step.Input {
	dr.idleSteps--
	reading := dr.router == rt && dr.incarnation == rt.Incarnation()
	readsElsewhere := dr.router != nil && dr.router != rt && !dr.router.Down()
	switch {
	case dr.healing:
		return append(batch, step.Input{Kind: step.InClientClosed, Conn: sim.DumpConn})
	case dr.idleSteps > 0, readsElsewhere && dr.rng.IntN(20) > 0, !reading && !mayOpen:
		return batch
	case !reading:
		dr.tracef("dump: open")
		dr.router, dr.incarnation = rt, rt.Incarnation()
		dr.archive = sim.Archive{NextBase: sim.Image{}}
		return append(batch, sim.DumpRequest(step.DumpOpen))
	case dr.rng.IntN(30) == 0:
		dr.idleSteps = dr.rng.IntN(pick(dr.rng, 10, 100, 300))
	}
	return append(batch, sim.DumpRequest(step.DumpRead))
}

func (dr *dumpReader) handleReply(rp *step.Reply, body []byte) {
	switch {
	case strings.HasPrefix(rp.Text, "ERR this connection"):
		dr.tracef("dump: the core was replaced")
		dr.router = nil
	case rp.Code == command.Nil && len(dr.archive.Segments) != 1:
		dr.failf("ARCHIVE", "", "a dump ends after %d cuts", len(dr.archive.Segments))
	case rp.Code == command.Nil, rp.Code == command.Error:
		dr.tracef("dump: end %s", rp.Text)
		dr.router, dr.idleSteps = nil, dr.rng.IntN(100)
	default:
		dr.must(dr.archive.Append(body, func(s sim.Segment) {
			dr.cover(stateFeedDump)
			dr.checkSegment(dr.router, s)
		}))
	}
}
