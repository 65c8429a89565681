package rounds

import (
	"math"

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
//
// Only the partitions that have hints are listed. A server subtracts its expired records with a schedule of
// the next minutes' expiries (internal/server/store/keydir/live_count.go). Rejected: the heartbeats'
// counts, which are stale and include expired keys.

// keyCount is the state of a count.
type keyCount struct {
	left  reqtable.PartitionSet   // partitions that are not counted yet
	asked []reqtable.PartitionSet // by call, whose Copy is the index
	calls int                     // outstanding
	late  uint64                  // bitmap of the servers that have missed their deadline
	keys  uint64
}

// startCount begins a count.
func (c *Queries) startCount(r *Request) {
	q := r.Query
	c.gen++
	q.gen = c.gen
	for p := range kv.Partition(kv.Partitions) {
		if wire.HasPartition(r.Arg, p) {
			q.count.left.Add(p)
		}
	}
	if c.sendCounts(r, q.count.left); q.count.calls == 0 {
		c.finishCount(r)
	}
}

// sendCounts assigns the partitions without hints to servers, and sends the requests.
func (c *Queries) sendCounts(r *Request, partitions reqtable.PartitionSet) {
	q, n := r.Query, &r.Query.count
	byServer := make([]reqtable.PartitionSet, len(c.Peers.Servers))
	for p := range kv.Partition(kv.Partitions) {
		if !partitions.Has(p) || c.Hints.Table.PartLen(p) > 0 {
			continue
		}
		if s := c.chooseCounter(p, n.late); s != nil && (r.Args.M == 0 || !c.History.Suspect.Any(p)) {
			byServer[s.Number].Add(p)
			q.waitSeq = max(q.waitSeq, c.Hints.Partitions.EndSeq[p])
		}
	}
	for i := range byServer {
		if byServer[i].Empty() || len(n.asked) > math.MaxUint8 {
			continue
		}
		c.Peers.Send(&c.Peers.Servers[i], &wire.Frame{
			Type: wire.Count, NoSync: c.Config.Durability.Relaxed(), DB: r.DB,
			GCHorizon: kv.GCHorizon{Expired: c.liveAt(r)}, Value: byServer[i].Append(nil),
		}, peers.Call{From: peers.ByQuery.Number(r.id), Gen: q.gen, Copy: uint8(len(n.asked))})
		n.asked, n.calls = append(n.asked, byServer[i]), n.calls+1
	}
}

// chooseCounter returns the server that counts a partition, or nil. It skips those in the bitmap late. A slow
// server is the last choice, because a listing would burden it far more.
func (c *Queries) chooseCounter(p kv.Partition, late uint64) (slow *peers.Server) {
	for i := range c.AllCopies(p).All() {
		switch s := c.Peers.ServerOf(p, i); {
		case s.Protocol < wire.CountProtocol || !c.Peers.AcceptsRepairs(s) || late>>s.Number&1 == 1:
		case s.IsDirty(p):
		case !s.Latency.Slow():
			return s
		default:
			slow = s
		}
	}
	return slow
}

// reassignCount hands a late call's partitions to other servers. If one of them has no other, the count keeps
// waiting for the call.
func (c *Queries) reassignCount(r *Request, t *peers.Call, s *peers.Server) {
	n := &r.Query.count
	n.late |= 1 << s.Number
	partitions := n.asked[t.Copy]
	for p := range kv.Partition(kv.Partitions) {
		if partitions.Has(p) && c.chooseCounter(p, n.late) == nil {
			return
		}
	}
	c.Peers.Cancel(s, t.RequestID)
	c.sendCounts(r, partitions)
	c.endCountCall(r)
}

// addCount adds a server's count, unless that may include flushed keys.
func (c *Queries) addCount(r *Request, t *peers.Call, f *wire.Frame) {
	q, n := r.Query, &r.Query.count
	if flush := c.Hints.FlushOf(r.DB); f.Version == flush.Version {
		q.waitSeq = max(q.waitSeq, flush.Seq)
		n.keys += f.Sequence
		for p := range min(f.Partition, kv.Partitions) {
			if n.asked[t.Copy].Has(p) {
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
