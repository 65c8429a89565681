package journal

import (
	"context"
	"fmt"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/distributedstorage/ds/internal/coord/rows"
	"github.com/distributedstorage/ds/internal/coord/step"
	routers "github.com/distributedstorage/ds/internal/router/raftcore"
)

// Journal is one opening of a volume.
//
// Invariants:
//  1. Operations reach the disk in the order of Enqueue; after a crash a prefix of them is there.
//  2. A sequence is reported only after a sync that covers it.
//  3. After a failure nothing is synced any more.
type Journal struct {
	*volume
	Expiry ExpiryClock // of a group: the store's expiry time as the routers report it

	db       *pebble.DB
	fence    *fence
	counted  bool // among the volume's abandoned
	identity Identity
	seen     [routers.Members]routers.Incarnation // as the disk has it
	logStart uint64                               // the group's log has no entry before this index
	logEnd   uint64                               // nor from this one on; only Write changes the two
	sync     *pebble.WriteOptions
	report   func(*Report)
	log      func(step []byte) error    // of a group: see StartThrough; nil: this journal is the only one
	signal   chan struct{}              // something was queued, or closing; capacity 1
	done     chan struct{}              // the committer ended
	failed   chan struct{}              // see failure
	syncs    atomic.Pointer[time.Time]  // since when one is under way; nil = none is
	times    atomic.Pointer[rows.Times] // of the rows of a group; nil: none have come
	shrinks  atomic.Bool
	beside   sync.WaitGroup  // what is to end before the store library is closed
	life     context.Context // ends then
	ending   context.CancelFunc

	mu struct {
		sync.Mutex
		queue    *group
		spare    *group
		settings chan struct{} // of the latest group with a setting; nil: there was none
		failure  error
		started  bool
		closing  bool
	}
}

// Report tells what became of queued work. It is valid during the call.
type Report struct {
	Synced uint64        // every operation up to it is durable; 0 = no news
	Took   time.Duration // what writing and syncing that took
	Rows   []Row
	Err    error // final: nothing is taken any more; see Reopen
}

// Row answers a step.JournalRead.
type Row struct {
	Token uint64
	Found bool
	Value []byte
	Own   bool // nobody changes Value, which is large; else it is valid during the call
}

func newJournal(v *volume) *Journal {
	j := &Journal{volume: v, sync: pebble.Sync, signal: make(chan struct{}, 1), done: make(chan struct{}), failed: make(chan struct{})}
	j.life, j.ending = context.WithCancel(context.Background())
	j.fence = newFence(v.fs, j.fail)
	j.mu.queue, j.mu.spare = &group{}, &group{}
	return j
}

// Identity is the volume's.
func (j *Journal) Identity() Identity {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.identity
}

// NextEpoch raises the epoch by one, durably, and returns it. To be called before Start, once a
// start of the router.
func (j *Journal) NextEpoch() (uint64, error) {
	next := j.identity
	next.Epoch++
	err := j.guard(func() error { return j.db.Set(identityKey, next.append(nil), j.sync) })
	if err != nil {
		return 0, fmt.Errorf("journal %s: raising the epoch: %w", j.dir, err)
	}
	j.identity = next
	return next.Epoch, nil
}

// Load gives every row of the core, in the order of the keys. The slices are valid during the call.
func (j *Journal) Load(row func(key, value []byte) error) error {
	return j.guard(func() error {
		it, err := j.db.NewIter(&pebble.IterOptions{LowerBound: []byte{corePrefix}, UpperBound: []byte{endPrefix}})
		if err != nil {
			return fmt.Errorf("journal %s: reading it: %w", j.dir, err)
		}
		defer it.Close()
		for ok := it.First(); ok; ok = it.Next() {
			if err := row(it.Key()[1:], it.Value()); err != nil {
				return fmt.Errorf("journal %s: row %x: %w", j.dir, it.Key()[1:], err)
			}
		}
		if err := it.Error(); err != nil {
			return fmt.Errorf("journal %s: reading it: %w; restore the router's volume", j.dir, err)
		}
		return nil
	})
}

// Start begins to write. Reports come one at a time from the committer's goroutine (a failure
// may come beside one); they may Enqueue.
func (j *Journal) Start(report func(*Report)) { j.StartThrough(nil, report) }

// Enqueue takes the journal's part of a step: operations first, then reads. It copies what it needs
// and never waits for the disk. What is queued is bounded by the core's cap.
func (j *Journal) Enqueue(e *step.Effects) {
	if len(e.Journal) == 0 && len(e.JournalReads) == 0 && e.JournalSeq == 0 {
		return
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.mu.failure != nil || j.mu.closing {
		return
	}
	j.mu.queue.add(j.db, e)
	j.wake()
}

// Syncing is how long the sync under way has taken so far; 0 = there is none.
func (j *Journal) Syncing() time.Duration {
	if began := j.syncs.Load(); began != nil {
		return time.Since(*began)
	}
	return 0
}

// writtenTimes is how often a row may lie on the disk at a time: in a log, in a sorted file, and in the
// one that takes its place.
const writtenTimes = 3

// CheckRoom returns how many bytes of rows the disk can take beside those that are there; 0 if it is about
// full. It keeps up the ballast. Call it now and then.
func (j *Journal) CheckRoom() (bytes int64) {
	free := j.reserve.restore()
	if free == math.MaxInt64 {
		return free
	}
	var room atomic.Int64
	_ = j.guard(func() error { // of a journal that fails, the call may hang
		m := j.db.Metrics()
		if free > 0 {
			room.Store((free+int64(m.DiskSpaceUsage()))/writtenTimes - int64(m.Table.Local.LiveSize+m.WAL.Size))
		} else if m.Levels[0].TablesCount > 1 {
			j.shrink()
		}
		return nil
	})
	return max(0, room.Load())
}

// shrink compacts the rows, beside all else. On a full disk nothing is left to those that were deleted.
func (j *Journal) shrink() {
	if j.shrinks.CompareAndSwap(false, true) {
		j.beside.Go(func() {
			_ = j.guard(func() error { return j.db.Compact(j.life, []byte{corePrefix}, []byte{endPrefix}, false) })
			j.shrinks.Store(false)
		})
	}
}

func (j *Journal) wake() {
	select {
	case j.signal <- struct{}{}:
	default:
	}
}
