package journaldisk

import (
	"bytes"
	"math"
	"sync"

	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/router/journal"
)

// marker is the token of a dummy read, whose result is ignored. Where each step needs one, the tokens count
// down from it.
const marker = math.MaxUint64

// inbox collects the reports that the journal's goroutines deliver.
type inbox struct {
	mu struct {
		sync.Mutex
		came    *sync.Cond
		err     error
		reports []report
		then    func() // called once, when the marker read is reported
	}
}

// report is a copy of a journal.Report.
type report struct {
	synced uint64
	rows   []Answer
}

func newInbox() *inbox {
	b := &inbox{}
	b.mu.came = sync.NewCond(&b.mu)
	return b
}

func (b *inbox) report(r *journal.Report) {
	took := report{synced: r.Synced}
	for i := range r.Rows {
		row := &r.Rows[i]
		took.rows = append(took.rows, Answer{row.Token, row.Found, bytes.Clone(row.Value)})
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if then := b.mu.then; then != nil && r.Err == nil {
		b.mu.then = nil
		then()
		return
	}
	if r.Err != nil {
		b.mu.err = r.Err
	}
	b.mu.reports = append(b.mu.reports, took)
	b.mu.came.Signal()
}

// await waits until the steps are completely reported, and returns the reports.
func (b *inbox) await(steps []Step) []report {
	seq, reads := lastSeq(steps), 0
	for i := range steps {
		reads += len(steps[i].Reads)
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	for !b.hasLocked(seq, reads) {
		must(b.mu.err)
		b.mu.came.Wait()
	}
	return b.drainLocked()
}

func (b *inbox) hasLocked(seq uint64, reads int) bool {
	synced := uint64(0)
	for _, r := range b.mu.reports {
		synced = max(synced, r.synced)
		reads -= len(r.rows)
	}
	return synced >= seq && reads <= 0
}

// drain removes and returns the reports that have arrived.
func (b *inbox) drain() []report {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.drainLocked()
}

func (b *inbox) drainLocked() []report {
	reports := b.mu.reports
	b.mu.reports = nil
	return reports
}

// awaitFailure waits until the journal has failed.
func (b *inbox) awaitFailure() {
	b.mu.Lock()
	defer b.mu.Unlock()
	for b.mu.err == nil {
		b.mu.came.Wait()
	}
}

// send enqueues steps so that the journal's committer takes them in one batch: they are enqueued from
// within its callback for a dummy read.
func (v *durable) send(steps []Step) {
	enqueue := func() {
		for i := range steps {
			v.enqueue(&steps[i])
		}
	}
	if len(steps) <= 1 {
		enqueue()
		return
	}
	v.inbox.mu.Lock()
	v.inbox.mu.then = enqueue
	v.inbox.mu.Unlock()
	v.enqueue(&Step{Reads: []Read{{Token: marker}}})
}

func (v *durable) enqueue(s *Step) {
	e := step.Effects{JournalSeq: s.Seq}
	put := func(text string) step.Range {
		from := len(e.JournalBytes)
		e.JournalBytes = append(e.JournalBytes, text...)
		return step.Range{From: uint32(from), To: uint32(len(e.JournalBytes))}
	}
	for i := range s.Ops {
		op := &s.Ops[i]
		out := step.JournalOp{Delete: op.Delete, Key: put(op.Key), End: put(op.End)}
		if op.Large {
			out.Shared = op.Value
		} else {
			out.Value = put(string(op.Value))
		}
		e.Journal = append(e.Journal, out)
	}
	for _, r := range s.Reads {
		e.JournalReads = append(e.JournalReads, step.JournalRead{Token: r.Token, Key: put(r.Key)})
	}
	v.written += memtableSize(s)
	v.journal.Enqueue(&e)
}

// logSize returns a lower bound of the bytes that a step takes in the log.
func logSize(s *Step) (bytes int) {
	for i := range s.Ops {
		op := &s.Ops[i]
		bytes += len(op.Key) + len(op.End) + len(op.Value)
	}
	return bytes
}

// nodeBytes is an upper bound of the memtable overhead of one operation in Pebble.
const nodeBytes = 160

// memtableSize returns an upper bound of the bytes that a step takes in a memtable.
func memtableSize(s *Step) int { return logSize(s) + nodeBytes*len(s.Ops) }

// separateRecords returns the steps that have operations, each followed by a dummy read. That puts each
// into its own log record, so a crash can keep some of them.
func separateRecords(steps []Step) (list []Step) {
	for i := range steps {
		if s := steps[i]; len(s.Ops) > 0 {
			s.Reads = []Read{{Token: marker - uint64(i)}}
			list = append(list, s)
		}
	}
	return list
}

// sum adds up a measure over the steps.
func sum(steps []Step, of func(*Step) int) (n int) {
	for i := range steps {
		n += of(&steps[i])
	}
	return n
}
