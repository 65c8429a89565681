package campaign

import (
	"errors"
	"fmt"
	"regexp"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"

	"github.com/zeebo/xxh3"

	"github.com/distributedstorage/ds/internal/coord/reqtable"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/placement"
	"github.com/distributedstorage/ds/internal/kv/wire"
	"github.com/distributedstorage/ds/internal/test/sim"
	"github.com/distributedstorage/ds/internal/test/sim/journaldisk"
	"github.com/distributedstorage/ds/internal/test/sim/oracle"
	"github.com/distributedstorage/ds/internal/test/sim/serverdisk"
)

// Outcome is the result of one run.
type Outcome struct {
	Failure *Failure // nil if all checks passed
	Seen    [states]uint32
	Answers map[string]int
	Faults  []FaultAttempt
	Trio    bool   // the run had three routers
	Trace   string // empty unless tracing was requested
	Hash    uint64 // of the trace
}

// Failure is a violation of one of the store's promises.
type Failure struct {
	Promise string // NOLOSS, FRESH …
	Key     string // the affected key, or empty
	Text    string

	Unjudged bool // the checker gave up, so the promise may still hold
}

func (f *Failure) Error() string { return f.Promise + ": " + f.Text }

// run is the execution of one plan.
type run struct {
	p         *Plan
	w         *sim.World
	group     *sim.Trio // nil with a single router
	routes    routes
	prober    prober
	history   oracle.History
	pending   map[uint64]*oracle.Call
	abandoned map[uint64]bool // tags whose replies no client waits for
	inFlight  []int           // pending calls, by key
	issued    []int           // calls issued so far, by key
	connIDs   []step.ConnID   // by client; the last one sends the flushes
	lastConn  uint64
	clock     int64 // logical clock that orders calls and replies
	tag       uint64
	resized   bool                  // a resize was requested
	shifted   reqtable.PartitionSet // partitions of which a single replica was moved

	sessions       []int // sessions started, by server
	backups        []*backup
	heldUntil      []int64 // end of the timed faults in ms, by server; the router is last
	flapsUntil     []int64 // end of link flapping in ms, by server
	unhealthyAt    []int64 // time in ms of the latest fault, by server; the router is last
	unhealthyClock []int64 // the same on the logical clock
	diskFullAt     []int64 // time in ms at which each server's disk was last full
	// time in ms at which the router last suspected that it was replaced, or detected its own pause
	routerDoubtAt     int64
	journalSpaceClock int64             // logical time of the last change in the journal disk's free space
	sweeps            map[int]*sweepLog // by incarnation of the core
	health            livenessChecker
	volume            routerVolume
	deposed           deposedRouter
	losses            losses

	disks         serverdisk.Reached
	journals      journaldisk.Durables
	lastDurable   []kv.Head  // newest durable record at the last check, by key
	durableLayout kv.Version // layout version at that check

	collected collectedRecords

	stepsWithoutServer int   // consecutive steps without a connected server
	maxBuffered        int64 // limit for the buffer during those steps, in bytes
	inFlightAtLoss     int64 // bytes in flight when the last server disconnected

	multiKey    multiKeyWorkload
	uncollapsed collapseTracker
	timing      expiryChecker

	out   Outcome
	log   strings.Builder
	trace bool
}

// Run executes a plan. It omits step i if skip[i] is true; skip may be nil. With trace, the outcome
// includes the full trace.
func Run(p *Plan, skip []bool, trace bool) *Outcome {
	r := newRun(p, trace)
	r.execute(func() {
		r.boot()
		for i := range p.List {
			if r.out.Failure != nil {
				break
			}
			switch {
			case skip != nil && skip[i]:
			case p.Trio:
				r.runRaftStep(i, &p.List[i])
			default:
				r.runStep(i, &p.List[i])
				r.moveReplicas(&p.List[i])
				r.maybeSendMultiKey()
			}
		}
		r.healAndCheck()
	})
	return &r.out
}

// execute calls play, reports a panic as a failure, and completes the outcome.
func (r *run) execute(play func()) {
	defer func() {
		if v := recover(); v != nil {
			r.reportPanic(v)
		}
		if r.group != nil {
			r.countRaftStates()
		}
		r.closeEngine()
		r.closeJournal()
		r.countLargeTransfers()
		r.flushTrace()
		r.out.Trace = r.log.String()
		r.out.Hash = xxh3.HashString(r.out.Trace)
	}()
	play()
}

func newRun(p *Plan, trace bool) *run {
	r := &run{
		p: p, w: sim.NewWorld(p.Config), trace: trace, pending: map[uint64]*oracle.Call{}, abandoned: map[uint64]bool{},
		inFlight: make([]int, len(p.Keys)), issued: make([]int, len(p.Keys)), connIDs: make([]step.ConnID, p.Clients+1),
		sessions: make([]int, p.Servers), backups: make([]*backup, p.Servers),
		heldUntil: make([]int64, p.Servers+1), flapsUntil: make([]int64, p.Servers), unhealthyAt: make([]int64, p.Servers+1), unhealthyClock: make([]int64, p.Servers+1),
		diskFullAt: slices.Repeat([]int64{never}, p.Servers),
	}
	r.out.Answers, r.sweeps = map[string]int{}, map[int]*sweepLog{}
	r.volume.survivors, r.volume.lossyPartitions = map[int]kv.Head{}, map[dbPartition]bool{}
	r.w.Config.Adopt = p.AdoptStays
	if p.Full {
		r.w.Limit = step.Limit{Bytes: 1, Policy: wire.NoEviction}
	}
	r.losses = losses{mayHaveLost: make([]bool, p.Servers), needsRouter: make([]bool, p.Servers), sessionEpoch: make([]uint64, p.Servers)}
	r.w.OnDiskLoss = func(n placement.Server) int { return r.limitPowerLoss(int(n), 2) }
	r.history.MaxValue = int(p.Config.MaxValue)
	for i := range r.connIDs {
		r.connect(i)
	}
	r.initMultiKey()
	r.useEngines()
	r.w.Quiet = !trace
	r.w.OnEvent, r.w.Router.OnReply = r.onEvent, r.handleReply
	r.w.OnCompared, r.w.OnForget, r.collected = r.onCompared, r.onCollected, collectedRecords{}
	r.w.OnBroken, r.w.OnDiskError = r.onLinkBroken, r.onDiskError
	r.w.OnApplied, r.w.OnRecord = r.onApplied, r.onRecord
	return r
}

func (r *run) boot() {
	if r.p.Trio {
		r.bootRaftGroup()
		return
	}
	r.must(r.w.Router.Start())
	for _, s := range r.w.Servers {
		r.must(s.Start())
	}
	r.w.Settle()
	r.w.Pass(200)
}

// healAndCheck ends all faults, waits for convergence and runs the final checks.
func (r *run) healAndCheck() {
	if r.out.Failure == nil {
		r.heal()
	}
	r.flushTrace()
	if r.out.Failure == nil {
		r.boundAbsoluteExpiries()
		r.checkAtomicity()
		r.checkFinalState()
	}
}

func (r *run) reportPanic(v any) {
	text := fmt.Sprint(v)
	if err, ok := v.(error); ok {
		var bug runtime.Error
		if errors.As(err, &bug) {
			text += "\n" + string(debug.Stack())
		}
	}
	promise := "ASSERTED"
	if m := invariantNumber.FindStringSubmatch(text); m != nil {
		promise += " " + m[1]
	}
	r.failf(promise, "", "panic: %s", text)
}

// invariantNumber extracts the number from the panic of a run-time assertion
// (internal/coord/step/invariant.go, internal/server/replica/invariant.go).
var invariantNumber = regexp.MustCompile(`broken invariant (\d+)`)

// failf records a violation of promise. Only the first failure of a run is kept.
func (r *run) failf(promise, key, format string, args ...any) {
	if r.out.Failure == nil {
		r.out.Failure = &Failure{Promise: promise, Key: key, Text: fmt.Sprintf(format, args...)}
		r.tracef("FAILED %v", r.out.Failure)
	}
}

func (r *run) must(err error) {
	if err != nil {
		r.failf("ASSERTED", "", "%v", err)
	}
}

func (r *run) tracef(format string, args ...any) {
	if r.trace {
		r.w.Printf("# "+format, args...)
	}
}

func (r *run) flushTrace() {
	if t := r.w.Trace(); r.trace {
		r.log.WriteString(t)
	}
}

// checkAll checks the invariants that must hold after every step.
func (r *run) checkAll() {
	if r.group != nil {
		r.auditOlderCores()
	}
	if !r.w.Router.Down() && r.out.Failure == nil {
		if err := r.internals().Audit(); err != nil {
			r.failf("BOUNDED", "", "%v", err)
		}
		r.checkVitals()
		r.checkHintsJournaled()
	}
	r.checkRate()
	r.checkDurable()
	r.checkBufferCap()
	r.checkCollapse()
	r.checkPending()
}

// checkHintsJournaled checks that a restarted router would recover the hints that it has in memory.
func (r *run) checkHintsJournaled() {
	for i := range r.p.Keys {
		if k := &r.p.Keys[i]; r.internals().Forgets(k.DB, k.Name) {
			r.failf("NOLOSS", string(k.Name), "the journal and the router don't have the same notes")
		}
	}
}

// unlimitedBytes is a limit that no run reaches.
const unlimitedBytes = 64 << 20

// checkBufferCap checks that the buffer stays within its cap while no server is connected. Only writes that
// were in flight when the last server disconnected may exceed the cap.
func (r *run) checkBufferCap() {
	if r.p.Config.BufferCap >= unlimitedBytes { // the cap is unreachable
		return
	}
	if !r.w.Router.Up() || r.out.Failure != nil { // reopening the journal buffers its records again
		r.stepsWithoutServer = 0
		return
	}
	// adoption trusts no replica, so their records are buffered too
	if r.anyServerConnected() || r.w.Router.Standing().Asking {
		r.stepsWithoutServer = 0
		return
	}
	if r.stepsWithoutServer++; r.stepsWithoutServer == 1 {
		r.inFlightAtLoss = r.inFlightBytes()
	}
	v := r.internals().Vitals()
	if r.stepsWithoutServer < 4 {
		r.maxBuffered = max(v.Buffered+v.Reserved, r.p.Config.BufferCap) + r.inFlightAtLoss
	} else if v.Buffered > r.maxBuffered {
		r.failf("BOUNDED", "", "%d bytes are buffered, the cap is %d", v.Buffered, r.p.Config.BufferCap)
	}
}

// inFlightBytes returns the size of all pending writes. A write sent before the last server disconnected
// may be buffered much later, once the router knows whether it needs a new version.
func (r *run) inFlightBytes() (bytes int64) {
	bytes = int64(len(r.multiKey.pending)) * multiKeyCount * (entryOverhead + 100) // an estimate per key
	for _, c := range r.pending {
		if len(c.In.Value) > 0 {
			bytes += int64(len(c.In.Key)+len(c.In.Value)) + entryOverhead
		}
	}
	return bytes
}

// entryOverhead is the size of a journal entry without its key and value, in bytes.
const entryOverhead = 128

// never is a time long before any run starts.
const never = -1 << 40

// now returns the monotonic time in milliseconds.
func (r *run) now() int64 { return r.w.Now().Mono / 1e6 }
