package router

import (
	"sync"
	"sync/atomic"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/step"
)

// largeValueEvents queues notifications about large values (freed, sent, withdrawn) for the core. They
// arise under connection locks, where the core can't be stepped, so the tick goroutine delivers them.
type largeValueEvents struct {
	freed   atomic.Int64 // bytes
	awaited atomic.Bool  // operations wait for memory
	wake    chan struct{}
	mu      struct {
		sync.Mutex
		left []step.Input
	}
}

// Freed implements respserver.Engine. Unless an operation waits for memory, the core learns of it with the
// next tick, which saves a wake-up and a step for each reply.
func (ct *clientTable) Freed(bytes int) {
	n := &ct.large
	n.freed.Add(int64(bytes))
	if n.awaited.Load() {
		n.signal()
	}
}

// AwaitsMemory implements respserver.Engine.
func (ct *clientTable) AwaitsMemory() bool { return ct.large.awaited.Load() }

// setAwaited records after each step whether operations wait for memory.
func (n *largeValueEvents) setAwaited(awaited bool) {
	if awaited != n.awaited.Load() {
		n.awaited.Store(awaited)
	}
	if awaited && n.freed.Load() > 0 {
		n.signal()
	}
}

// recordLeft records that a large frame has left a link's outbox. kind says whether it was sent or withdrawn.
func (n *largeValueEvents) recordLeft(kind step.InputKind, l *serverLink, requestID uint64) {
	l.large.Add(-1)
	n.mu.Lock()
	n.mu.left = append(n.mu.left, step.Input{Kind: kind, Link: l.id, Tag: requestID})
	n.mu.Unlock()
	n.signal()
}

func (n *largeValueEvents) signal() {
	select {
	case n.wake <- struct{}{}:
	default: // a wake-up is already pending
	}
}

// drainTo appends the queued notifications to batch.
func (n *largeValueEvents) drainTo(batch []step.Input) []step.Input {
	if bytes := n.freed.Swap(0); bytes > 0 {
		batch = append(batch, step.Input{Kind: step.InFreed, Args: command.Args{N: bytes}})
	}
	n.mu.Lock()
	batch = append(batch, n.mu.left...)
	n.mu.left = n.mu.left[:0]
	n.mu.Unlock()
	return batch
}

// appendLinkProgress appends an input for each link that has sent or received part of a large frame since
// the last tick.
func (p *serverPort) appendLinkProgress(batch []step.Input) []step.Input {
	p.coreLock.Lock()
	defer p.coreLock.Unlock()
	for _, l := range p.links {
		direction, taken, chunks := int64(0), l.out.Written(), l.in.Chunks()
		if l.large.Load() > 0 && taken != l.written {
			direction |= step.ProgressOut
		}
		if chunks != l.chunks {
			direction |= step.ProgressIn
		}
		if l.written, l.chunks = taken, chunks; direction != 0 {
			batch = append(batch, step.Input{Kind: step.InProgress, Link: l.id, Args: command.Args{N: direction}})
		}
	}
	return batch
}
