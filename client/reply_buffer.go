package client

import (
	"context"
	"sync"
)

// replyBuffer holds the replies to SendGet until they are collected.
//
// Invariants: mu.bytes is the sum of the entries' sizes. An entry holds either no reply or the reply to the
// latest request for its key; replies to earlier requests are dropped on arrival.
type replyBuffer struct {
	limit int64
	mu    struct {
		sync.Mutex
		entries   map[string]*entry
		bytes     int64
		lastToken uint64
	}
}

type entry struct {
	token    uint64 // identifies the latest request
	arrived  chan struct{}
	hasReply bool
	value    []byte
	err      error
}

func (e *entry) size(key string) int64 { return int64(len(key)) + int64(len(e.value)) + opOverhead }

func newReplyBuffer(limit int64) *replyBuffer {
	b := &replyBuffer{limit: limit}
	b.mu.entries = map[string]*entry{}
	return b
}

// request reserves an entry for key and calls send with the request's token. If send fails, the entries are
// unchanged.
func (b *replyBuffer) request(key string, send func(token uint64) error) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	old := b.mu.entries[key]
	if old == nil && b.mu.bytes+int64(len(key))+opOverhead > b.limit {
		return ErrFull
	}
	b.mu.lastToken++
	if err := send(b.mu.lastToken); err != nil {
		return err
	}
	e := &entry{token: b.mu.lastToken, arrived: make(chan struct{})}
	b.replace(key, old, e)
	if old != nil && !old.hasReply {
		close(old.arrived) // waiters wake up and wait on the new entry
	}
	return nil
}

// replace replaces old with e; either may be nil. The caller must hold b.mu.
func (b *replyBuffer) replace(key string, old, e *entry) {
	if old != nil {
		b.mu.bytes -= old.size(key)
		delete(b.mu.entries, key)
	}
	if e != nil {
		b.mu.bytes += e.size(key)
		b.mu.entries[key] = e
	}
}

// deliver stores a reply, unless a later request for the key has superseded it.
func (b *replyBuffer) deliver(key string, token uint64, value []byte, err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	e := b.mu.entries[key]
	if e == nil || e.token != token {
		return
	}
	if b.mu.bytes+int64(len(value)) > b.limit {
		value, err = nil, ErrFull
	}
	b.mu.bytes += int64(len(value))
	e.hasReply, e.value, e.err = true, value, err
	close(e.arrived)
}

// collect removes and returns the reply for key.
func (b *replyBuffer) collect(key string) ([]byte, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	e := b.mu.entries[key]
	if e == nil || !e.hasReply {
		return nil, ErrNotArrived
	}
	b.replace(key, e, nil)
	return e.value, e.err
}

// contains reports whether a successful reply for key is buffered.
func (b *replyBuffer) contains(key string) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	e := b.mu.entries[key]
	return e != nil && e.hasReply && e.err == nil
}

// pending returns a channel that is closed when the request for key completes or is superseded. It returns
// nil if no request is pending.
func (b *replyBuffer) pending(key string) <-chan struct{} {
	b.mu.Lock()
	defer b.mu.Unlock()
	if e := b.mu.entries[key]; e != nil && !e.hasReply {
		return e.arrived
	}
	return nil
}

// wait blocks until no request for key is pending. The reply stays in the buffer.
func (b *replyBuffer) wait(ctx context.Context, key string) error {
	for {
		arrived := b.pending(key)
		if arrived == nil {
			return nil
		}
		select {
		case <-arrived:
		case <-ctx.Done():
			return canceled(ctx.Err())
		}
	}
}
