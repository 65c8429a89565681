package search

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/datatools/respclient"
	"github.com/distributedstorage/ds/internal/search/control"
	"github.com/distributedstorage/ds/internal/search/engine"
)

// While no request waits, the pause between two cuts halves after a batch of more than largeBatch changes, and
// doubles after another. So the writes share the router's fixed cost of a cut, while a search finds few changes to
// apply. The store's log must hold the writes of one pause. It drops their values first, so a batch is also large
// above largeBatchBytes. During a search, the pause is busyPause, and none follows a large batch. That does not apply
// to cuts which read more than fewBusyKeys.
const (
	busyPause, idlePause = 20 * time.Millisecond, 200 * time.Millisecond
	largeBatch           = 256
	largeBatchBytes      = 128 << 10
	fewBusyKeys          = 16
)

// intake takes the cuts.
type intake struct {
	*indexer
	// lost means that a batch was not delivered, so that the next one counts as broken.
	lost bool
	// readsManyKeys means that the last cut had more than fewBusyKeys.
	readsManyKeys bool
}

// cutPlan is a request for a cut, with the indexes whose prefixes it has.
type cutPlan struct {
	cutRequest
	number  uint64
	indexes []*index
}

func (s *indexer) runIntake(ctx context.Context) {
	in := intake{indexer: s, lost: true}
	var outage respclient.Outage
	pause := busyPause
	timer := time.NewTimer(pause)
	defer timer.Stop()
	for ctx.Err() == nil {
		large, err := in.takeCut(ctx)
		s.mu.Lock()
		s.mu.storeErr = err
		s.mu.intakeAt = time.Now()
		hurries := len(s.mu.demand) > 0 && !in.readsManyKeys
		s.mu.Unlock()
		if err != nil {
			_ = outage.BackOff(ctx) // the loop checks ctx
			continue
		}
		outage = respclient.Outage{}
		switch {
		case hurries && large:
			pause = 0
		case hurries:
			pause = busyPause
		case large:
			pause = max(pause/2, busyPause)
		default:
			pause = min(max(2*pause, busyPause), idlePause)
		}
		timer.Reset(pause)
		select {
		case <-s.cutWanted:
		case <-timer.C:
		case <-ctx.Done():
		}
	}
}

// takeCut takes one cut and delivers it. It reports whether the batch was large, or broken as after an overflow.
func (in *intake) takeCut(ctx context.Context) (large bool, err error) {
	plan := in.planCut()
	in.readsManyKeys = len(plan.busy) > fewBusyKeys
	b, err := in.store.takeCut(ctx, plan.cutRequest)
	if err != nil {
		return false, err
	}
	b.broken = b.broken || in.lost
	var definitions map[string]string
	if b.broken || slices.ContainsFunc(b.entries, func(e entry) bool { return e.key == command.IndexesKey }) {
		definitions, err = in.readDefinitions(ctx)
	}
	in.lost = err != nil
	if err != nil {
		return false, err
	}
	in.deliver(ctx, plan, b, definitions)
	return b.broken || len(b.entries) > largeBatch || b.loggedBytes > largeBatchBytes, nil
}

// planCut numbers the next cut. Only the indexes that are being searched pay for a transaction or a journal write.
func (in *intake) planCut() cutPlan {
	in.cutWanted.lower()
	in.mu.Lock()
	defer in.mu.Unlock()
	plan := cutPlan{number: in.mu.nextCut, indexes: in.mu.logged}
	in.mu.nextCut++
	plan.prefixes = []string{command.IndexesKey}
	for _, x := range plan.indexes {
		plan.prefixes = append(plan.prefixes, x.definition.Prefixes()...)
	}
	for name := range in.mu.demand {
		x := in.mu.indexes[name]
		if x == nil || x.tracker.Phase() != control.Following {
			continue
		}
		plan.busy = append(plan.busy, x.tracker.Busy.Select(plan.number)...)
		if next := x.tracker.NextExpiry(); next != 0 && (plan.expiry == 0 || next < plan.expiry) {
			plan.expiry = next
		}
	}
	plan.prefixes = sortUnique(plan.prefixes)
	plan.busy = sortUnique(plan.busy)
	return plan
}

func sortUnique(list []string) []string {
	slices.Sort(list)
	return slices.Compact(list)
}

// deliver passes a batch to the indexes. definitions is nil if they have not changed.
func (in *intake) deliver(ctx context.Context, plan cutPlan, b batch, definitions map[string]string) {
	cut := control.Cut{Number: plan.number, Now: b.now, Broken: b.broken, Durable: plan.expiry != 0 && plan.expiry <= b.now}
	if b.stale {
		cut.Number = 0
	}
	changes := make([][]control.Change, len(plan.indexes))
	for i, x := range plan.indexes {
		changes[i] = selectChanges(x.definition, b)
	}

	in.mu.Lock()
	defer in.mu.Unlock()
	for i, x := range plan.indexes {
		x.receiveLocked(cut, changes[i], b.sealFailed)
	}
	in.limitBacklogsLocked()
	if definitions != nil {
		in.redefineLocked(ctx, definitions)
	}
	if b.stale || definitions != nil { // a new index needs a cut with its prefixes
		in.cutWanted.raise()
	}
	if !b.stale {
		in.mu.definedAt = cut.Number
		close(in.mu.cutArrived)
		in.mu.cutArrived = make(chan struct{})
	}
}

// selectChanges returns what a batch means for one index.
func selectChanges(d *engine.Definition, b batch) (changes []control.Change) {
	for _, e := range b.entries {
		if !d.Covers(e.key) {
			continue
		}
		c := control.Change{Key: e.key, Head: e.head, Action: control.Read}
		switch {
		case !e.head.Exists():
		case !e.head.LiveAt(b.now) || !d.Accepts(e.head):
			c = control.Change{Key: e.key, Action: control.Remove}
		case e.document != nil:
			c.Action = control.Put
			c.Document = e.document
		}
		changes = append(changes, c)
	}
	return changes
}

func (x *index) receiveLocked(cut control.Cut, changes []control.Change, sealFailed bool) {
	x.tracker.Receive(cut, changes)
	if sealFailed { // one of the keys may be damaged or out of reach
		x.tracker.Busy.Clear()
	}
	changed := len(changes) > 0 || cut.Broken
	if changed {
		x.recovery.NoteChange()
	}
	// A missing document may expire, and the status must show that without a search.
	if changed || len(x.waiters) > 0 || x.tracker.Phase() == control.Outdated || x.stats.Missing > 0 {
		x.wake.raise()
	}
}

// limitBacklogsLocked sheds the largest backlogs until all fit, so that the intake never waits for a worker.
func (in *intake) limitBacklogsLocked() {
	for {
		var total int64
		for _, x := range in.mu.logged {
			total += x.tracker.BacklogBytes()
		}
		if total <= in.budget.Backlogs {
			return
		}
		largest := slices.MaxFunc(in.mu.logged, func(a, b *index) int {
			return cmp.Compare(a.tracker.BacklogBytes(), b.tracker.BacklogBytes())
		})
		largest.tracker.Shed()
		largest.wake.raise()
	}
}
