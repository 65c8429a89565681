package history

import (
	"maps"
	"sync"
	"sync/atomic"
	"time"
)

// Recorder collects the operations of many workers.
type Recorder struct {
	start   time.Time
	clients atomic.Int32
	acked   atomic.Int64
	writes  atomic.Int64

	mu struct {
		sync.Mutex
		logs   []*Log
		faults map[string]int64
	}
}

// NewRecorder starts the clock of a run.
func NewRecorder() *Recorder {
	r := &Recorder{start: time.Now()}
	r.mu.faults = map[string]int64{}
	return r
}

// Now returns the monotonic time since the start of the run, in nanoseconds.
func (r *Recorder) Now() int64 { return int64(time.Since(r.start)) }

// Log creates a log for one worker.
func (r *Recorder) Log() *Log {
	l := &Log{recorder: r, client: r.clients.Add(1)}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.mu.logs = append(r.mu.logs, l)
	return l
}

// Acknowledged returns the number of writes and deletes acknowledged so far.
func (r *Recorder) Acknowledged() int64 { return r.acked.Load() }

// Writes returns the number of writes and deletes attempted so far.
func (r *Recorder) Writes() int64 { return r.writes.Load() }

// Faults counts the operations that failed so far, by kind of error.
func (r *Recorder) Faults() map[string]int64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return maps.Clone(r.mu.faults)
}

// Operations returns all recorded operations. All workers must have stopped.
func (r *Recorder) Operations() []Operation {
	r.mu.Lock()
	defer r.mu.Unlock()
	var all []Operation
	for _, l := range r.mu.logs {
		all = append(all, l.operations...)
	}
	return all
}

func (r *Recorder) count(op *Operation) {
	if op.Kind != Read {
		r.writes.Add(1)
		if op.Outcome == OK {
			r.acked.Add(1)
		}
	}
	if op.Outcome == OK {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.mu.faults[op.Fault]++
}

// Log is one worker's part of the history; it is used by one goroutine.
type Log struct {
	recorder   *Recorder
	operations []Operation
	client     int32
}

// Operations returns this log's operations. Only its worker may call it.
func (l *Log) Operations() []Operation { return l.operations }

// Client returns the client ID of the next operation.
func (l *Log) Client() int32 { return l.client }

// Add records a completed operation. After an Unknown outcome, the worker continues under a new client ID.
func (l *Log) Add(op Operation) {
	op.Client = l.client
	l.operations = append(l.operations, op)
	l.recorder.count(&op)
	if op.Outcome == Unknown {
		l.client = l.recorder.clients.Add(1)
	}
}
