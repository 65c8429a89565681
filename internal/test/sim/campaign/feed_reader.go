package campaign

import (
	"fmt"
	"math/rand/v2"
	"strings"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv/changes"
	"github.com/distributedstorage/ds/internal/server/replica"
	"github.com/distributedstorage/ds/internal/test/sim"
)

const (
	feedOneIn = 3
	// endlessHold is a HoldMillis that neither a full server nor a jump of the clock ends.
	endlessHold = 1 << 60
)

func hasFeed(seed uint64) bool { return rand.NewPCG(seed, 0xfeed).Uint64()%feedOneIn == 0 }

func (p *Params) drawFeed() {
	rng, c := p.stream(0xfee0), &p.Config
	c.CutMillis, c.FeedBytes = pick[int64](rng, 20, 20, 100, 1000), pick(rng, 4000, 100_000, 64<<20)
	c.HoldMillis = pick[int64](rng, 2000, 360_000, endlessHold, endlessHold, endlessHold)
}

func (p *Params) describeFeed() string {
	if c := &p.Config; hasFeed(p.Seed) {
		return fmt.Sprintf("change feed: a cut every %d ms, a backlog of %d bytes, a hold of %d ms\n", c.CutMillis, c.FeedBytes, c.HoldMillis)
	}
	return ""
}

// feedReader follows the change feed. Until the run heals, it also stalls, disconnects, acknowledges late,
// loses its latest segments, and asks for bases. It reads from deposed leaders too.
type feedReader struct {
	*feedChecker
	dumps                 dumpReader
	rng                   *rand.Rand
	readOneIn, faultOneIn int // steps of a core

	instant        int64 // the monotonic time of the latest step
	stepsAtInstant int

	router       *sim.Router // whose feed is open, or nil
	incarnation  int         // of that router
	idleSteps    int         // until its next request
	silentReads  int         // until its next acknowledgement
	acknowledged int         // segments

	lossesAtOpen int // feedOracle.losses when the stream was opened
	lossesAtBase int // the same for the latest stream that began with a base
	baseSegments int // up to the first cut of that stream
}

// addFeedReader adds a reader and its checker, if the seed has them.
func (r *run) addFeedReader() {
	if !hasFeed(r.p.Seed) {
		return
	}
	rng, o := r.p.stream(0xfee1), newFeedOracle(r.env, r.calls, r.model)
	r.feed = &feedReader{
		feedChecker: &feedChecker{feedOracle: o, pages: r.pages.pageTracker},
		rng:         rng, readOneIn: pick(rng, 1, 1, 3, 10), faultOneIn: pick(rng, 30, 100, 400), idleSteps: pick(rng, 0, 0, 500),
	}
	r.feed.dumps = dumpReader{feedChecker: &feedChecker{feedOracle: o, pages: r.pages.pageTracker}, rng: r.p.stream(0xfee2)}
	onWrite := r.w.OnWrite
	r.w.Feed, r.w.Config.NeverWritten, r.w.OnWrite = r.feed, r.whileAttached(o.neverWritten), func(w *replica.Write) {
		onWrite(w)
		o.addRecord(w.DB, w.Key, w.Head)
	}
}

// maxRestlessSteps is the number of steps at one instant after which no dump begins and the reader has no fault. In a
// large store, the steps of each scan would start the next one, and the world would never settle.
const maxRestlessSteps = 50_000

// countStep returns the number of steps since the time last advanced, including this one.
func (fr *feedReader) countStep() int {
	if now := fr.w.Now().Mono; now != fr.instant {
		fr.instant, fr.stepsAtInstant = now, 0
	}
	fr.stepsAtInstant++
	return fr.stepsAtInstant
}

// AppendRequest implements sim.FeedClient.
func (fr *feedReader) AppendRequest(rt *sim.Router, batch []step.Input) []step.Input {
	mayAddWork := fr.countStep() <= maxRestlessSteps
	batch = fr.dumps.appendRequest(rt, batch, mayAddWork)
	if fr.idleSteps--; !fr.healing && (fr.idleSteps > 0 || fr.rng.IntN(fr.readOneIn) > 0) {
		return batch
	}
	stored := len(fr.archive.Segments)
	switch {
	case fr.router != nil && fr.router != rt && !fr.router.Down() && fr.rng.IntN(20) > 0:
		return batch
	case fr.router != rt || fr.incarnation != rt.Incarnation():
		fr.tracef("feed: open after %d segments", stored)
		fr.router, fr.incarnation, fr.lossesAtOpen = rt, rt.Incarnation(), fr.losses
		fr.archive.Truncate(stored)
		return append(batch, sim.FeedRequest(step.FeedOpen, fr.archive.Position(stored)))
	case !fr.healing && mayAddWork && fr.rng.IntN(fr.faultOneIn) < fr.readOneIn:
		return fr.appendFault(batch)
	case fr.awaitsFollowers:
		return append(batch, sim.FeedRequest(step.FeedRead, nil))
	}
	if fr.silentReads--; fr.silentReads < 0 || fr.healing {
		fr.acknowledged = stored
	}
	return append(batch, sim.FeedRequest(step.FeedRead, fr.archive.Position(fr.acknowledged)))
}

func (fr *feedReader) appendFault(batch []step.Input) []step.Input {
	steps := fr.rng.IntN(pick(fr.rng, 3, 30, 30, 500))
	switch fr.rng.IntN(8) {
	case 0:
		fr.idleSteps = steps
	case 1, 2:
		fr.silentReads = steps
	case 3:
		return append(batch, sim.FeedRequest(step.FeedBase, nil))
	case 4:
		fr.loseSegments()
	default:
		fr.tracef("feed: disconnect")
		fr.router, fr.idleSteps = nil, steps
		return append(batch, step.Input{Kind: step.InClientClosed, Conn: sim.FeedConn})
	}
	return batch
}

// loseSegments goes back to an older position: rarely one before the acknowledged one, which may cost a base.
func (fr *feedReader) loseSegments() {
	kept := fr.acknowledged + fr.rng.IntN(len(fr.archive.Segments)-fr.acknowledged+1)
	if fr.rng.IntN(4) == 0 {
		kept = fr.rng.IntN(kept + 1)
	}
	if kept < max(fr.acknowledged, fr.baseSegments) {
		fr.lossesAtBase = -1
	}
	fr.archive.Truncate(kept)
	fr.router, fr.acknowledged = nil, min(fr.acknowledged, kept)
}

// OnEffects implements sim.FeedClient.
func (fr *feedReader) OnEffects(rt *sim.Router, e *step.Effects) {
	fr.observeStep(rt, e)
	for i := range e.Replies {
		switch rp := &e.Replies[i]; {
		case rp.Conn == sim.DumpConn:
			fr.dumps.handleReply(rp, e.Bytes[rp.Bytes.From:rp.Bytes.To])
		case rp.Conn != sim.FeedConn:
		case rp.Code == command.Error:
			fr.handleError(rt, rp.Text)
		default:
			fr.must(fr.archive.Append(e.Bytes[rp.Bytes.From:rp.Bytes.To], fr.onStored))
		}
	}
}

func (fr *feedReader) handleError(rt *sim.Router, text string) {
	fr.tracef("feed: %s", text)
	switch fr.router = nil; {
	case strings.HasPrefix(text, changes.CodeForeign) && fr.isAheadOf(rt): // a real reader gets no reply from it
	case strings.HasPrefix(text, changes.CodeForeign) && fr.p.JournalFaults: // no volume is left, or all are older
		fr.archive.Truncate(0)
		fr.acknowledged = 0
	case !strings.HasPrefix(text, changes.CodeClosed):
		fr.failf("ARCHIVE", "", "the reader gets %s", text)
	case strings.Contains(text, "behind"):
		fr.cover(stateFeedOverflow)
	case strings.Contains(text, "progress"):
		fr.cover(stateFeedLapsed)
	}
}

// isAheadOf reports whether a router is a deposed leader, whose successor has made the latest cut.
func (fr *feedReader) isAheadOf(rt *sim.Router) bool {
	n := len(fr.archive.Segments)
	return !fr.p.JournalFaults && n > 0 && fr.archive.Segments[n-1].Last > rt.Progress().Last
}

// onStored checks a segment, and that a base which the reader has not asked for has a reason.
func (fr *feedReader) onStored(s sim.Segment) {
	fr.checkOrder(s)
	switch fr.checkSegment(fr.router, s); s.Flags & (changes.Opens | changes.BeginsBase) {
	case changes.Opens:
		if fr.cover(stateFeedCaughtUp); fr.archive.NextBase != nil {
			fr.cover(stateFeedBaseResumed)
		}
	case changes.Opens | changes.BeginsBase:
		if fr.baseSegments = len(fr.archive.Segments); fr.baseSegments > 1 {
			if fr.cover(stateFeedRebased); fr.lossesAtBase == fr.losses && fr.p.Config.HoldMillis == endlessHold && !fr.hasStaleJournal() {
				fr.failf("ARCHIVE", "", "the reader gets a base, although nothing was lost")
			}
		}
		fr.lossesAtBase = fr.lossesAtOpen
	}
}

// checkFinalPoint checks that restore points resume in the healed store, and then equal its servers. fr may
// be nil.
func (fr *feedReader) checkFinalPoint() {
	for waited, quiet := int64(0), 0; fr != nil && fr.out.Failure == nil; waited += 100 {
		fr.w.Router.Step()
		fr.w.Pass(100)
		rt, stored := fr.w.Router, len(fr.archive.Segments)
		switch {
		case waited > convergeMillis:
			fr.failf("ARCHIVE", "", "no current restore point %d s after healing", convergeMillis/1000)
		case !rt.Up() || rt != fr.router || rt.Vitals().Suspects || fr.archive.NextBase != nil:
			quiet = 0
		case rt.Idle() != nil:
			// A router rechecks its damaged collections for as long as they exist, maybe more often than it cuts.
			// It then has to be idle only before the cuts and at the comparison.
			if rt.Vitals().Damaged == 0 {
				quiet = 0
			}
		case quiet == 0:
			quiet = stored
		case stored > quiet+1: // the first of them may have been made earlier
			if cut := fr.archive.Segments[stored-1].Cut; cut.Flags&changes.Complete != 0 && cut.Last == rt.Progress().Last && rt.Vitals().Converged {
				fr.compareWithServers(*cut)
				return
			}
		}
	}
}
