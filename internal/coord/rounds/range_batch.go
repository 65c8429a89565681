package rounds

import (
	"cmp"
	"slices"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/pages"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/fault"
	"github.com/distributedstorage/ds/internal/kv/wire"
)

// A blocked range (key_range.go) lists a batch of partitions, each with a step.OpList of its own, and joins
// their pages. The reply ends with the first page that is incomplete, at its size limit, or before the first
// listing that has failed. So a range fails only if its first partition is unavailable.

// A batch holds at most about 4 MiB of pages, because a listing asks for 64 bytes for each key.
const (
	maxBatchPartitions = 32
	maxBatchKeys       = 2048 // of each partition
)

// partitionPage is the result of one listing of a batch.
type partitionPage struct {
	from, next kv.Hash
	entries    []byte // the listing's Query.reply, which is never reused
	fault      fault.Kind
}

// StartBatches submits the listings of the blocked ranges. It runs at the end of a step, because a range may
// become blocked while admission examines its queue. delays is sessions.Admission.Delays.
func (c *Queries) StartBatches(delays func(kv.Partition) bool, submit func(*step.Input, pages.Done)) {
	for !c.Work.BlockedRanges.Empty() {
		r := c.Work.BlockedRanges.Pop()
		c.planBatch(r, delays)
		c.submitBatch(r, submit)
	}
}

// planBatch chooses the partitions of a batch. It ends before a later partition whose listing would wait for
// admission. All batches together leave half of the requests and of each lane to other work, except that each
// may have one listing.
func (c *Queries) planBatch(r *Request, delays func(kv.Partition) bool) {
	k, empty := &r.Query.keys, c.Config.KnownEmpty
	room := min(c.Config.LaneOperations, c.Config.MaxOperations)/2 - c.Work.Requests.Load()
	width := max(1, min(room, maxBatchPartitions))
	*k = keyRange{state: rangeBatched, last: r.Hash}
	for p := r.Hash.Partition(); p <= r.Partition && len(k.batch) < width; p++ {
		if p.First() > r.Hash && delays(p) {
			break
		}
		skipped := empty != nil && r.Origin != FromClient && empty(r.DB, p)
		if !skipped {
			k.batch = append(k.batch, partitionPage{from: max(r.Hash, p.First())})
		}
		k.last = (p + 1).First() - 1
	}
}

func (c *Queries) submitBatch(r *Request, submit func(*step.Input, pages.Done)) {
	batch, args := r.Query.keys.batch, command.Args{N: min(r.Args.N, maxBatchKeys), M: r.Args.M}
	if len(batch) == 0 {
		c.finishBatch(r)
	}
	pending := len(batch)
	for i := range batch {
		page, p := &batch[i], batch[i].from.Partition()
		in := step.Input{Op: step.OpList, DB: r.DB, Partition: p, Hash: page.from, Args: args}
		submit(&in, func(reply *command.Reply, k fault.Kind) {
			page.entries, page.next, page.fault = reply.Bytes, cmp.Or(kv.Hash(reply.N), (p+1).First()), k
			pending--
			if pending == 0 {
				c.finishBatch(r)
			}
		})
	}
}

// finishBatch builds the reply. Each listing has already waited for the journal.
func (c *Queries) finishBatch(r *Request) {
	q, k := r.Query, &r.Query.keys
	limit := min(max(r.Args.N, 1), maxBatchKeys) * (maxRangeBytes / maxBatchKeys)
	if len(r.Arg) > wire.MaxPattern {
		limit /= 16 // the router matches a page in one step
	}
	var joined [][]byte
	var size int64
	for _, page := range k.batch {
		if page.fault != fault.OK && page.from == r.Hash {
			c.Work.Reply(r, page.fault)
			return
		}
		if page.fault != fault.OK || size >= limit {
			k.last = page.from - 1
			break
		}
		joined, size = append(joined, page.entries), size+int64(len(page.entries))
		incomplete := page.next != (page.from.Partition() + 1).First()
		if incomplete {
			k.last = page.next - 1
			break
		}
	}
	q.reply, k.batch = slices.Concat(joined...), nil
	r.Reply = command.Reply{Kind: step.ReplyList, N: int64(k.last + 1)}
	c.finish(r)
}
