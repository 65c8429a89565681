package migrate

import (
	"context"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/distributedstorage/ds/internal/datatools/scratch"
)

// feed receives the replication stream of one primary as a replica does, and keeps it on disk. It reconnects
// by itself, so that it resumes within the source's backlog even while the follower is busy with a snapshot.
type feed struct {
	m       *Migration
	cancel  context.CancelFunc
	done    chan struct{}
	changed chan struct{} // signaled when mu or the backlog has changed
	forked  bool          // the source has begun a snapshot for this feed; only run's goroutine uses it
	mu      struct {
		sync.Mutex
		addr    string
		socket  net.Conn // nil while disconnected
		history *history // nil until a snapshot is complete
		id      string   // the replication ID under which history continues; "": a new snapshot is needed
		err     error    // why it is disconnected
		// mismatches counts the positions in a row that have had another ID.
		mismatches int
		taken      bool // the follower has history, and will close it
	}
}

// history is a snapshot, and the stream that follows it.
type history struct {
	snapshot *scratch.File
	start    int64 // the snapshot's replication offset
	backlog  *backlog
	applied  atomic.Int64 // the offset that the store has reached; 0 until it has the snapshot
}

func (h *history) close() {
	_ = h.snapshot.Close()
	h.backlog.close()
}

// replicationRefused means that the source can't be followed by replication.
type replicationRefused struct{ error }

const (
	// maxFailedSnapshots limits the attempts in a row, since each one makes the source fork.
	maxFailedSnapshots = 3
	// maxMismatches is the number after which the address is assumed to lead to another server by now.
	maxMismatches = 20
	ackInterval   = 100 * time.Millisecond
)

func (m *Migration) startFeed(ctx context.Context, addr string) *feed {
	f := &feed{m: m, done: make(chan struct{}), changed: make(chan struct{}, 1)}
	f.mu.addr = addr
	ctx, f.cancel = context.WithCancel(ctx)
	go f.run(ctx)
	return f
}

func (f *feed) close() {
	f.cancel()
	<-f.done
	if f.mu.history != nil && !f.mu.taken {
		f.mu.history.close()
	}
}

// update changes mu, and wakes the follower.
func (f *feed) update(change func()) {
	f.mu.Lock()
	change()
	f.mu.Unlock()
	select {
	case f.changed <- struct{}{}:
	default:
	}
}

// redirect makes the feed use another address.
func (f *feed) redirect(addr string) {
	f.update(func() {
		if f.mu.addr != addr {
			f.mu.addr = addr
			f.disconnectLocked()
		}
	})
}

// requestSnapshot abandons the current history.
func (f *feed) requestSnapshot() {
	f.update(func() {
		f.mu.id = ""
		f.disconnectLocked()
	})
}

func (f *feed) disconnectLocked() {
	if f.mu.socket != nil {
		_ = f.mu.socket.Close()
		f.mu.socket = nil
	}
}

// await returns the history that includes a position of the source. The caller must close it. It returns nil
// if that takes more than a moment, with an error if the feed is disconnected.
func (f *feed) await(ctx context.Context, id string, offset int64) (*history, error) {
	timer := time.NewTimer(time.Second)
	defer timer.Stop()
	for late := false; ; {
		if h, giveUp, err := f.find(id, offset); h != nil || giveUp || late {
			return h, err
		}
		select {
		case <-f.changed:
		case <-timer.C:
			late = true
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// find is one attempt of await.
func (f *feed) find(id string, offset int64) (_ *history, giveUp bool, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	switch h, err := f.mu.history, f.mu.err; {
	case err != nil && !isTransient(err):
		return nil, true, err
	case f.mu.id == "":
	case f.mu.id != id: // a primary takes a new ID for its first replica, so the position may be the older one
		if f.mu.mismatches++; f.mu.mismatches%maxMismatches == 0 {
			f.disconnectLocked()
		}
		return nil, true, err
	default:
		f.mu.mismatches = 0
		if _, written := h.backlog.offsets(); written >= offset {
			f.mu.taken = true
			return h, false, nil
		}
	}
	return nil, false, f.mu.err
}

func (f *feed) lacksSnapshot() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.mu.id == ""
}

func (f *feed) run(ctx context.Context) {
	defer close(f.done)
	for failures, delay := 0, time.Duration(0); sleep(ctx, delay) == nil; {
		l := &replicaLink{feed: f}
		err := l.run(ctx)
		if delay = min(max(2*delay, 25*time.Millisecond), 400*time.Millisecond); l.streamed {
			failures, delay = 0, 10*time.Millisecond
		} else if l.awaitsSnapshot {
			failures++
		}
		if isTransient(err) && failures == maxFailedSnapshots {
			err = replicationRefused{fmt.Errorf("%d transfers of a snapshot have failed (%s); if the source's log names its "+
				"output buffer limits, raise client-output-buffer-limit for replicas", failures, err)}
		}
		f.update(func() {
			if f.mu.socket != nil || l.socket == nil || !isTransient(err) { // else it was closed on purpose
				f.mu.err = err
			}
			f.disconnectLocked()
		})
		if !isTransient(err) {
			return
		}
	}
}
