package transfer

import (
	"context"
	"errors"
	"os"
	"sync"
	"time"
)

// changeTracker collects the names of changed keys from the invalidation messages of CLIENT TRACKING. These
// messages don't name the database.
type changeTracker struct {
	*conn
	replies chan struct{} // one element per reply; closed when the connection ends
	mu      struct {
		sync.Mutex
		keys    map[string]struct{}
		bytes   int
		emptied bool
		err     error
	}
}

// errFlushed restarts the backup. The store sends a flush invalidation when a database is flushed, and when
// it can't report all changes.
var errFlushed = errors.New("a database was flushed")

// trackChanges subscribes to all changes from now on.
func trackChanges(ctx context.Context, a Address) (*changeTracker, error) {
	c, err := dial(ctx, a)
	if err != nil {
		return nil, err
	}
	c.idle = true
	t := &changeTracker{conn: c, replies: make(chan struct{})}
	t.mu.keys = map[string]struct{}{}
	go t.run()
	if err := t.roundTrip("CLIENT", "TRACKING", "ON", "BCAST"); err != nil {
		t.stopTracking()
		return nil, err
	}
	return t, nil
}

// roundTrip sends a command and waits for its reply. Afterwards t.mu holds all invalidations that preceded
// the reply.
func (t *changeTracker) roundTrip(words ...string) error {
	t.send(words...)
	if err := t.flush(); err != nil {
		return err
	}
	late := time.AfterFunc(t.timeout, t.close)
	<-t.replies
	if !late.Stop() {
		return connLostError{os.ErrDeadlineExceeded}
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.mu.err
}

func (t *changeTracker) run() {
	defer close(t.replies)
	for {
		a, err := t.readHeader()
		if err == nil && a.kind != '>' {
			t.replies <- struct{}{}
			continue
		}
		var parts [][]byte
		for ; a.n > 0 && err == nil; a.n-- {
			parts, err = t.readStrings(parts)
		}
		t.mu.Lock()
		if t.mu.err = err; err != nil {
			t.mu.Unlock()
			return
		}
		t.mu.emptied = t.mu.emptied || len(parts) == 1 // an invalidation without keys is a flush
		for _, key := range parts[min(1, len(parts)):] {
			if _, known := t.mu.keys[string(key)]; !known {
				t.mu.keys[string(key)] = struct{}{}
				t.mu.bytes += len(key)
			}
		}
		t.mu.Unlock()
	}
}

// needsDrain reports whether the collected names use so much memory that drain should be called soon.
func (t *changeTracker) needsDrain() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.mu.keys) > 100_000 || t.mu.bytes > 16<<20
}

// drain returns the keys that have changed since the last call. They include every change that an earlier
// reply of the store has shown, because invalidations are ordered with the reply to a PING.
func (t *changeTracker) drain() (keys [][]byte, err error) {
	if err := t.roundTrip("PING"); err != nil {
		return nil, err
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.mu.emptied {
		return nil, errFlushed
	}
	for key := range t.mu.keys {
		keys = append(keys, []byte(key))
	}
	clear(t.mu.keys)
	t.mu.bytes = 0
	return keys, nil
}

// stopTracking closes the connection, and waits for its reader goroutine.
func (t *changeTracker) stopTracking() {
	t.close()
	for range t.replies {
	}
}
