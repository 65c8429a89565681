package replica

import (
	"cmp"
	"math"
	"slices"

	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/wire"
)

const (
	victimsMost = 512     // records in an answer
	looksMost   = 1 << 14 // records that are looked at for it
	looksBytes  = 4 << 10 // of records that are listed at a time
)

// hand is where the search for victims goes on. Records lie in the order of their hashes, which has
// nothing to do with their use. So the next few are as good a sample as any, and none comes again
// before all others had their turn.
type hand struct {
	part kv.Partition
	at   kv.Cursor
}

// victim is a record that may have to go, and how much it deserves that.
type victim struct {
	from, to int // where its entry is
	rank     uint64
	bytes    uint64
}

// victims answers with records that should go to free f.Limit bytes. Of the records that it looks
// at, about one in f.Count goes.
func (s *Session) victims(f *wire.Frame, out *Answers) error {
	s.reply = wire.Frame{Type: wire.VictimsReply, RequestID: f.RequestID}
	page, list := s.r.candidates(f)
	slices.SortStableFunc(list, func(a, b victim) int { return cmp.Compare(b.rank, a.rank) })
	freed := uint64(0)
	for i, v := range list {
		if freed >= uint64(f.Limit) || i == victimsMost {
			break
		}
		s.reply.Value = append(s.reply.Value, page[v.from:v.to]...)
		freed += v.bytes
	}
	out.add(0, &s.reply)
	return nil
}

// candidates moves the hand on until there are enough records to choose from, or it has gone round.
func (r *Replica) candidates(f *wire.Frame) (page []byte, list []victim) {
	policy, samples := wire.Policy(f.Code), uint64(max(f.Count, 1))
	if policy.By() == wire.Random {
		samples = 1
	}
	sum, looked := uint64(0), 0
	// At last come the records of the first partition that lie before the hand.
	for n := 0; n < kv.Partitions || n == kv.Partitions && len(list) == 0; n++ {
		for more := wire.HasPartition(f.Value, r.hand.part); more; {
			var heads []byte
			heads, more, _ = r.store.Scan(r.hand.part, r.hand.at, r.samplePage[:0], looksBytes)
			r.samplePage = heads
			var e wire.Entry
			for rest, ok := wire.NextEntry(heads, &e); ok; rest, ok = wire.NextEntry(rest, &e) {
				r.hand.at.Pass(e.DB, kv.HashKey(e.DB, e.Key), e.Key)
				looked++
				if e.Head.Kind == kv.Live && (policy&wire.OnlyVolatile == 0 || e.Head.Expiry != 0) {
					v := victim{from: len(page), rank: r.rank(policy, &e), bytes: uint64(len(e.Key)) + uint64(e.Head.Length)}
					page = wire.AppendEntry(page, &e)
					v.to = len(page)
					list, sum = append(list, v), sum+v.bytes
				}
				enough := sum >= samples*uint64(f.Limit) && uint64(len(list)) >= samples
				if enough || uint64(len(list)) >= samples*victimsMost || len(page) >= maxPage || looked >= looksMost {
					return page, list
				}
			}
		}
		p := (r.hand.part + 1) % kv.Partitions
		r.hand = hand{part: p, at: kv.Cursor{Hash: p.First()}}
	}
	return page, list
}

// rank is higher for a record that should go sooner.
func (r *Replica) rank(policy wire.Policy, e *wire.Entry) uint64 {
	switch policy.By() {
	case wire.Random:
		return 0
	case wire.FirstExpires:
		return math.MaxUint64 - uint64(e.Head.Expiry)
	}
	_, _, u := r.store.Use(e.DB, e.Key, false)
	idle, rare := uint64(u.Idle), uint64(math.MaxUint8-u.Often)
	if policy.By() == wire.LFU {
		return rare<<32 | idle
	}
	return idle<<8 | rare // many may have been used within the same second
}
