package client

import (
	"context"
	"sync"
)

// keysBuffer holds the reply to the latest SendGetKeys until it is collected.
type keysBuffer struct {
	limit int64
	mu    struct {
		sync.Mutex
		token    uint64        // identifies the latest request
		arrived  chan struct{} // closed when the reply arrives; nil if there is no request
		hasReply bool
		keys     []string
		err      error
	}
}

func newKeysBuffer(limit int64) *keysBuffer { return &keysBuffer{limit: limit} }

func (b *keysBuffer) request(send func(token uint64) error) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if err := send(b.mu.token + 1); err != nil {
		return err
	}
	b.mu.token++
	if b.mu.arrived == nil || b.mu.hasReply {
		b.mu.arrived = make(chan struct{})
	}
	b.mu.hasReply, b.mu.keys, b.mu.err = false, nil, nil
	return nil
}

func (b *keysBuffer) deliver(token uint64, keys []string, err error) {
	bytes := int64(0)
	for _, k := range keys {
		bytes += int64(len(k)) + opOverhead
	}
	if bytes > b.limit {
		keys, err = nil, ErrFull
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.mu.token != token {
		return
	}
	b.mu.hasReply, b.mu.keys, b.mu.err = true, keys, err
	close(b.mu.arrived)
}

// collect removes and returns the reply.
func (b *keysBuffer) collect() ([]string, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.mu.hasReply {
		return nil, ErrNotArrived
	}
	keys, err := b.mu.keys, b.mu.err
	b.mu.hasReply, b.mu.keys, b.mu.err, b.mu.arrived = false, nil, nil, nil
	return keys, err
}

// wait blocks until no request is pending. The reply stays in the buffer.
func (b *keysBuffer) wait(ctx context.Context) error {
	b.mu.Lock()
	arrived := b.mu.arrived
	b.mu.Unlock()
	if arrived == nil {
		return nil
	}
	select {
	case <-arrived:
		return nil
	case <-ctx.Done():
		return canceled(ctx.Err())
	}
}
