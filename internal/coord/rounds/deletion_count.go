package rounds

import (
	"slices"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/kv"
)

// The change feed counts the keys that clients delete, so that an archive can mark a mass deletion. Its
// tombstones would not do: expiry, eviction and the DEL of a missing key write them too.

// maxJobWrites bounds the keys that a job queue writes when it finishes a job.
const maxJobWrites = 16

// countDeletion tells the feed if o's new record is a client's deletion of an existing key.
func (c *writer) countDeletion(o *Op) {
	if c.Tap == nil || o.Head.Kind != kv.Tombstone || o.DB.Hidden() {
		return
	}
	if o.Read() && o.Found.LiveAt(c.Time.Expiry) && !o.evicts() {
		c.Tap.CountDeletion(o.DB, o.Found.Version)
	}
}

// countDeletions does the same for the writes of a transaction, unless it looks like the end of a job: a few
// writes, one of which updates a queue.
func (c *writer) countDeletions(writes []*Op) {
	if c.Tap == nil || len(writes) <= maxJobWrites && slices.ContainsFunc(writes, (*Op).updatesQueue) {
		return
	}
	for _, o := range writes {
		c.countDeletion(o)
	}
}

func (o *Op) updatesQueue() bool {
	return o.Head.Type == kv.TypeList || o.Head.Type == kv.TypeSortedSet || o.Head.Type == kv.TypeStream
}

func (o *Op) evicts() bool {
	for r := o.Served.First; r != nil; r = r.Next {
		if r.Cmd == command.Evict {
			return true
		}
	}
	return false
}
