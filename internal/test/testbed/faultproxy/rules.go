package faultproxy

import (
	"sync"
	"time"
)

// Rules describes the faults of one direction. The zero value forwards everything immediately.
type Rules struct {
	// Hold withholds data and EOF until it is cleared, like a congested or half-open link.
	Hold bool
	// Drop discards data that has not been forwarded yet. The connection stays open.
	Drop bool
	// Latency delays each chunk.
	Latency time.Duration
	// Rate limits the bandwidth, in bytes per second. 0 is unlimited.
	Rate int
	// Piece is the maximum size of one write. 0 is unlimited.
	Piece int
	// ResetAfter resets the connection once this many bytes were forwarded under these rules. 0 means
	// never.
	ResetAfter int
	// Frames, if set, receives each complete frame of the link protocol and returns the bytes to forward
	// instead. It applies to connections established while it is set.
	Frames func(frame []byte) []byte `json:"-"`
}

// direction holds the rules in force for all connections of a proxy.
type direction struct {
	mu struct {
		sync.Mutex
		rules   Rules
		changed chan struct{} // closed by the next change
		serial  int           // incremented by each change
	}
}

func newDirection() *direction {
	d := new(direction)
	d.mu.changed = make(chan struct{})
	return d
}

func (d *direction) set(r Rules) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.mu.rules = r
	d.mu.serial++
	close(d.mu.changed)
	d.mu.changed = make(chan struct{})
}

// get returns the rules, their serial, and a channel that is closed when they change.
func (d *direction) get() (Rules, int, <-chan struct{}) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.mu.rules, d.mu.serial, d.mu.changed
}
