package rounds

import (
	"github.com/distributedstorage/ds/internal/coord/peers"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/prefetch"
)

// This file prefetches what the next requests and responses will use, and decides nothing. With hundreds of commands
// in flight, their state exceeds the CPU's private caches.

const (
	// PrefetchBatch is the most inputs that PrefetchInputs takes.
	PrefetchBatch = 32
	// prefetchBytes is how much of a key or value is prefetched. The CPU's own prefetcher follows a longer one.
	prefetchBytes = 128
)

// PrefetchInputs prefetches the buckets, filters and cache entries of the commands among the inputs. Each pass
// needs what the previous one has requested.
func (c *Work) PrefetchInputs(inputs []step.Input) {
	if len(inputs) == 1 {
		return // nothing to overlap with
	}
	hashes := make([]kv.Hash, 0, PrefetchBatch)
	for i := range inputs {
		if in := &inputs[i]; in.Kind == step.InRequest && in.Cmd != nil {
			hash := kv.HashKey(in.DB, in.Key)
			hashes = append(hashes, hash)
			prefetch.Object(c.KeyQueues.bucketOf(hash))
			prefetch.Object(&c.RecentVersions[hash%recentVersionSlots])
			c.Filter.prefetchKey(in.DB, hash)
		}
	}
	hits := make([]*cacheEntry, 0, PrefetchBatch)
	for _, hash := range hashes {
		if way := c.KeyQueues.bucketOf(hash).findWay(fingerprintOf(hash)); way >= 0 {
			v := c.Cache.entry(c.KeyQueues.bucketIndex(hash), way)
			hits = append(hits, v)
			prefetch.Object(v)
		}
	}
	for _, v := range hits {
		prefetch.Bytes(c.Cache.ring[v.at%uint64(len(c.Cache.ring)):], min(int(v.key)+int(v.head.Length), prefetchBytes))
	}
}

// prefetchResponses prefetches for the calls that follow t, since a server mostly responds in order: the operation
// of a later one, and what the operation of an earlier one refers to.
func (c *Work) prefetchResponses(t *peers.Call, s *peers.Server) {
	prefetch.Object(c.peekOp(s.Lane.Find(t.RequestID + 4)))
	o := c.peekOp(s.Lane.Find(t.RequestID + 2))
	if o == nil || o.Waiting.Count() > 1 { // only its last response continues it
		return
	}
	prefetch.Object(o.Served.First)
	prefetch.Object(o.Pending.First)
	prefetch.Object(c.KeyQueues.bucketOf(o.Hash))
	prefetch.Object(&c.RecentVersions[o.Hash%recentVersionSlots])
	prefetch.Bytes(o.ReadValue, prefetchBytes)
	c.Filter.prefetchKey(o.DB, o.Hash)
}

func (f *KeyFilter) prefetchKey(db kv.DB, h kv.Hash) {
	if part := f.partitionOf(db, h.Partition()); part != nil && part.words != nil {
		word, _ := part.locate(h)
		prefetch.Object(word)
	}
}

// peekOp returns the operation that has made a call, or nil. It may have been reused since.
func (c *Work) peekOp(t *peers.Call) *Op {
	if t == nil || t.From.Caller() != peers.ByRound {
		return nil
	}
	return c.Ops.peek(t.From.Number())
}

// peek is like Get, but returns nil for a slot without an object.
func (p *Pool[T]) peek(id int32) *T {
	if chunk := p.chunks[uint32(id)/chunkSize]; chunk != nil {
		return &chunk[uint32(id)%chunkSize]
	}
	return nil
}

// prefetchFree prefetches the object for the second next Take. It returns that for the next one, or nil.
func (p *Pool[T]) prefetchFree() *T {
	n := len(p.free)
	if n < 2 {
		return nil
	}
	prefetch.Object(p.peek(p.free[n-2]))
	return p.peek(p.free[n-1])
}

// prefetchNext prefetches for the next calls of Alloc.
func (rs *Requests) prefetchNext() {
	if r := rs.prefetchFree(); r != nil {
		prefetch.Bytes(r.Key, prefetchBytes)
		prefetch.Bytes(r.Arg, prefetchBytes)
	}
}

// prefetchNext prefetches for the next calls of Alloc.
func (s *Slab) prefetchNext() {
	if o := s.prefetchFree(); o != nil {
		prefetch.Bytes(o.Key, prefetchBytes)
	}
}
