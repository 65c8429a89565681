package pages

import (
	"slices"

	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/fault"
	"github.com/distributedstorage/ds/internal/kv/tree"
)

// ErrPageLost is the error for a command that needs a page which no replica has.
const ErrPageLost = "ERR the collection is damaged: a page was lost with all its replicas; save what is left with dsctl, or delete the key"

// LongRun runs commands that exceed the budget of an ordinary run, as a coroutine. It implements tree.Host.
//
// The run writes checkpoints that no record names yet, and its caller writes the records at the end. So a
// crash or a failure in the middle leaves only garbage.
type LongRun struct {
	// Fault or Refusal is set if the run has failed. Its records must not be written then.
	Fault   fault.Kind
	Refusal string

	m        *Manager
	t        *task
	keyOf    func(tree.ID) Key
	anchored []tree.ID // trees whose first checkpoint it has started
	slices   int
}

// longRuns shares the core's time among long runs.
type longRuns struct {
	paused     []*task // FIFO
	heavy      int     // runs that have used more than lightSlices
	heavyEnded condition
}

const (
	// sliceIntervalMillis is the interval of ticks while a task waits for a slice.
	sliceIntervalMillis = 1
	// Only maxHeavyRuns may continue beyond lightSlices, which bounds their memory.
	lightSlices, maxHeavyRuns = 8, 4
)

// RunLong runs body with r in a coroutine, and then calls done, from Advance. keyOf returns the key that
// holds a tree, or for a new tree any key that stays locked until the run ends; it is nil for a snapshot.
// done must pass the records to BeforeWrite if it writes them.
func (m *Manager) RunLong(r *tree.Reader, keyOf func(tree.ID) Key, body, done func(*LongRun)) {
	if keyOf != nil {
		m.Stats.LongRuns++
	}
	m.tasks.spawn(func(t *task) {
		run := &LongRun{m: m, t: t, keyOf: keyOf}
		r.Host = run
		tree.Run(func() { body(run) })
		r.Host = nil // cached collections keep r, and must not keep the run's arguments and replies
		if run.slices > lightSlices {
			m.longRuns.heavy--
			m.longRuns.heavyEnded.broadcast()
		}
		m.tasks.later(func() {
			if run.Fault == fault.OK && r.LostCheckpoint() {
				run.Fault = fault.Busy
			}
			done(run)
			r.ReleaseCheckpoints()
			m.checkpoints.changed.broadcast()
		})
	})
}

func (run *LongRun) abortOn(k fault.Kind) {
	if k != fault.OK {
		run.Fault = k
		tree.Abort()
	}
}

// ReadPages implements tree.Host.
func (run *LongRun) ReadPages(r *tree.Reader) {
	loaded, failure := false, fault.OK
	run.m.Load(r, func(_ bool, k fault.Kind) {
		loaded, failure = true, k
		run.t.wake()
	})
	for !loaded {
		run.t.suspend()
	}
	run.abortOn(failure)
}

// PageLost implements tree.Host.
func (run *LongRun) PageLost() {
	run.m.countLostPage()
	run.Refusal = ErrPageLost
	tree.Abort()
}

// WriteCheckpoint implements tree.Host.
func (run *LongRun) WriteCheckpoint(p *tree.Checkpoint) {
	if p.First() {
		run.anchored = append(run.anchored, p.Tree())
	}
	run.m.startCheckpoint(p, run.keyOf(p.Tree()))
	run.AwaitCheckpoint(p)
}

// AwaitCheckpoint implements tree.Host.
func (run *LongRun) AwaitCheckpoint(p *tree.Checkpoint) {
	if w := run.m.checkpoints.writing[p]; w != nil {
		run.m.checkpoints.changed.await(run.t, func() bool { return w.ended })
		run.abortOn(w.fault)
	}
	if p.Dropped {
		run.abortOn(fault.Busy)
	}
}

// Pause implements tree.Host.
func (run *LongRun) Pause() {
	runs := &run.m.longRuns
	if run.slices++; run.slices == lightSlices+1 {
		runs.heavyEnded.await(run.t, func() bool { return runs.heavy < maxHeavyRuns })
		runs.heavy++
	}
	run.m.awaitSlice(run.t)
}

// awaitSlice suspends a task until it is its turn for a time slice.
func (m *Manager) awaitSlice(t *task) {
	m.longRuns.paused = append(m.longRuns.paused, t)
	for slices.Contains(m.longRuns.paused, t) {
		t.suspend()
	}
}

// Slicing reports whether a task waits for its next time slice.
func (m *Manager) Slicing() bool { return len(m.longRuns.paused) > 0 }

// Anchored reports whether the run has written the first anchor of a tree.
func (run *LongRun) Anchored(id tree.ID) bool { return slices.Contains(run.anchored, id) }

// MoveAnchor records that a tree may be in any of the keys, which the caller has locked.
func (run *LongRun) MoveAnchor(id tree.ID, keys ...Key) {
	run.abortOn(run.m.writeAnchor(run.t, id, 0, kv.ByLength, keys...))
}

func (m *Manager) countLostPage() { m.Stats.PagesLost++ }

// Tick gives a time slice to the task that has waited longest. Other steps resume no paused task, because
// their replies and requests would wait for it.
func (m *Manager) Tick() {
	if runs := &m.longRuns; len(runs.paused) > 0 {
		runs.paused[0].wake()
		runs.paused = runs.paused[1:]
	}
}
