package journal

import (
	"bytes"
	"errors"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/distributedstorage/ds/internal/coord/rows"
)

// ErrLeadershipLost is returned for a proposal from a core whose router is no longer the leader.
var ErrLeadershipLost = errors.New("the router is no longer the leader")

// StartReplicated is Start for the leader of a raft group. The committer proposes each batch to the raft
// log, from which every member applies it (see Write). log returns once the batch is applied to this
// volume, or returns ErrLeadershipLost.
func (j *Journal) StartReplicated(log func(step []byte) error, report func(*Report)) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.propose, j.report, j.mu.started = log, report, true
	go j.runCommitter()
}

// StopCommitter stops the committer at the end of a term, and leaves the volume open for the next core.
// Queued work is written first, if the raft log still accepts it.
func (j *Journal) StopCommitter() {
	j.drainCommitter()
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.mu.failure != nil || !j.mu.started {
		return
	}
	j.mu.queue, j.mu.spare, j.mu.settings = &group{}, &group{}, nil
	j.mu.started, j.mu.closing, j.done = false, false, make(chan struct{})
}

// monoOrigin is the origin of the monotonic times that this package passes to package rows.
var monoOrigin = time.Now()

// observeBatchTimes records the timestamps in a batch, if it has any.
func (j *Journal) observeBatchTimes(step *pebble.Batch) {
	for r := step.Reader(); ; {
		_, key, value, ok, err := r.Next()
		if !ok || err != nil {
			return
		}
		j.observeRowTime(key, value)
	}
}

func (j *Journal) observeRowTime(key, value []byte) {
	if len(key) != 2 || key[0] != corePrefix {
		return
	}
	t := rows.RowClock{}
	if last := j.times.Load(); last != nil {
		t = *last
	}
	t.Observe(key[1:], value, time.Since(monoOrigin).Milliseconds())
	j.times.Store(&t)
}

// readTimes records the timestamps in the rows of an installed snapshot.
func (j *Journal) readTimes() {
	for _, key := range [][]byte{rows.MetaKey, rows.ExpiryTimeKey} {
		if value, found := j.row(key); found {
			j.observeRowTime(append([]byte{corePrefix}, key...), value)
		}
	}
}

// row returns one of the core's rows. A read error counts as not found; the next core reports it.
func (j *Journal) row(key []byte) (value []byte, found bool) {
	value, closer, err := j.db.Get(append([]byte{corePrefix}, key...))
	if err != nil {
		return nil, false
	}
	defer closer.Close()
	return bytes.Clone(value), true
}

// Wall returns the wall clock of the previous leader in Unix milliseconds, advanced by this machine's
// monotonic clock. So keys expire as before even if this machine's wall clock is wrong. Rows and reports
// both arrive late, so the later of their times counts. Wall returns 0 if neither has arrived since the
// volume was opened: then only the wall clock shows how long no router ran.
func (j *Journal) Wall() int64 {
	var wall atomic.Int64
	if j.guard(func() error {
		if t := j.times.Load(); t != nil {
			wall.Store(t.Wall(time.Since(monoOrigin).Milliseconds(), j.row))
		}
		if expiry := j.Expiry.Now(); expiry != 0 {
			wall.Store(max(wall.Load(), expiry+rows.Stored(j.row).WallOffset()))
		}
		return nil
	}) != nil {
		return 0 // the journal has failed, so no core will serve
	}
	return wall.Load()
}
