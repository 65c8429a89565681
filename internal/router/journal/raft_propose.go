package journal

import (
	"bytes"
	"errors"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/distributedstorage/ds/internal/coord/rows"
)

// ErrOver is what the log of a group answers to a core that has lost the lead.
var ErrOver = errors.New("the core has lost the lead")

// StartThrough is Start for the core of a group: what it writes goes to the log, and from there to the
// rows of all members (Apply). log returns when the step is in this volume's rows, or ErrOver.
func (j *Journal) StartThrough(log func(step []byte) error, report func(*Report)) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.log, j.report, j.mu.started = log, report, true
	go j.run()
}

// Rest ends the work for a core. The volume stays open, for the next one. What is queued is written
// before, if the log still takes it.
func (j *Journal) Rest() {
	j.finish()
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.mu.failure != nil || !j.mu.started {
		return
	}
	j.mu.queue, j.mu.spare, j.mu.settings = &group{}, &group{}, nil
	j.mu.started, j.mu.closing, j.done = false, false, make(chan struct{})
}

// born is when this machine's steady clock begins, as the times of rows tell it.
var born = time.Now()

// noteTimes takes the time that a step has, if any.
func (j *Journal) noteTimes(step *pebble.Batch) {
	for r := step.Reader(); ; {
		_, key, value, ok, err := r.Next()
		if !ok || err != nil {
			return
		}
		j.noteTime(key, value)
	}
}

func (j *Journal) noteTime(key, value []byte) {
	if len(key) != 2 || key[0] != corePrefix {
		return
	}
	t := rows.Times{}
	if last := j.times.Load(); last != nil {
		t = *last
	}
	t.Note(key[1:], value, time.Since(born).Milliseconds())
	j.times.Store(&t)
}

// readTimes takes the time of rows that have come together.
func (j *Journal) readTimes() {
	for _, key := range [][]byte{rows.MetaKey, rows.MarkKey} {
		if value, found := j.row(key); found {
			j.noteTime(append([]byte{corePrefix}, key...), value)
		}
	}
}

// row is one of the core's. What can't be read is not there: the next core finds out why.
func (j *Journal) row(key []byte) (value []byte, found bool) {
	value, closer, err := j.db.Get(append([]byte{corePrefix}, key...))
	if err != nil {
		return nil, false
	}
	defer closer.Close()
	return bytes.Clone(value), true
}

// Wall returns the wall clock of the previous leader in Unix milliseconds, advanced by this machine's monotonic
// clock. So keys expire as before even if this machine's wall clock is wrong. Rows and reports both arrive late,
// so the later of their times counts. 0: neither has arrived since the volume was opened, and only the wall
// clock can tell how long no router ran.
func (j *Journal) Wall() int64 {
	var wall atomic.Int64
	if j.guard(func() error {
		if t := j.times.Load(); t != nil {
			wall.Store(t.Wall(time.Since(born).Milliseconds(), j.row))
		}
		if expiry := j.Expiry.Now(); expiry != 0 {
			wall.Store(max(wall.Load(), expiry+rows.Stored(j.row).Apart()))
		}
		return nil
	}) != nil {
		return 0 // no core will serve
	}
	return wall.Load()
}
