package rounds

import (
	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/peers"
	"github.com/distributedstorage/ds/internal/coord/reqtable"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/wire"
)

// A count (step.OpCount) takes one request for each server. A replica that is not dirty, in a partition
// without hints, is authoritative for all keys, so its own count equals the length of a listing.
//
// The request follows all earlier writes in the server's lane, and precedes the deletion of a replica that is
// dropped later. So rebalancing need not wait for a count.

// keyCount is the state of a count.
type keyCount struct {
	left  reqtable.PartitionSet   // partitions that are not counted yet
	asked []reqtable.PartitionSet // by server number
	calls int                     // outstanding
	keys  uint64
}

// startCount assigns the partitions to servers, and sends the requests.
func (c *Queries) startCount(r *Request) {
	q, n := r.Query, &r.Query.count
	c.gen++
	q.gen, n.asked = c.gen, make([]reqtable.PartitionSet, len(c.Peers.Servers))
	for p := range kv.Partition(kv.Partitions) {
		if !wire.HasPartition(r.Arg, p) {
			continue
		}
		n.left.Add(p)
		if s := c.chooseCounter(p); s != nil {
			n.asked[s.Number].Add(p)
			q.waitSeq = max(q.waitSeq, c.Hints.Partitions.EndSeq[p])
		}
	}
	for i := range n.asked {
		if n.asked[i].Empty() {
			continue
		}
		n.calls++
		c.Peers.Send(&c.Peers.Servers[i], &wire.Frame{
			Type: wire.Count, NoSync: c.Config.Durability.Relaxed(), DB: r.DB,
			GCHorizon: kv.GCHorizon{Expired: c.Time.Expiry}, Value: n.asked[i].Append(nil),
		}, peers.Call{From: peers.ByQuery.Number(r.id), Gen: q.gen})
	}
	if n.calls == 0 {
		c.finishCount(r)
	}
}

// chooseCounter returns the server that counts a partition, or nil if the partition must be listed.
func (c *Queries) chooseCounter(p kv.Partition) *peers.Server {
	if c.Hints.Table.PartLen(p) > 0 {
		return nil
	}
	for i := range c.AllCopies(p).All() {
		s := c.Peers.ServerOf(p, i)
		if s.Protocol >= wire.CountProtocol && c.Peers.AcceptsRepairs(s) && !s.Latency.Slow() && !s.IsDirty(p) {
			return s
		}
	}
	return nil
}

// addCount adds a server's count, unless that may include flushed keys.
func (c *Queries) addCount(r *Request, s *peers.Server, f *wire.Frame) {
	q, n := r.Query, &r.Query.count
	if flush := c.Hints.FlushOf(r.DB); f.Version == flush.Version {
		q.waitSeq = max(q.waitSeq, flush.Seq)
		n.keys += f.Sequence
		for p := range min(f.Partition, kv.Partitions) {
			if n.asked[s.Number].Has(p) {
				n.left.Remove(p)
			}
		}
	}
	c.endCountCall(r)
}

// endCountCall records that a call has ended, with or without a response.
func (c *Queries) endCountCall(r *Request) {
	if r.Query.count.calls--; r.Query.count.calls == 0 {
		c.finishCount(r)
	}
}

func (c *Queries) finishCount(r *Request) {
	q := r.Query
	r.Reply, q.reply = command.Reply{Kind: step.ReplyCount, N: int64(q.count.keys)}, q.count.left.Append(nil)
	c.finish(r)
}
