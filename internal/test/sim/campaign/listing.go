package campaign

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/reqtable"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/wire"
	"github.com/distributedstorage/ds/internal/test/sim/oracle"
)

// The workload and checks for key listings (KEYS, SCAN) and counts (DBSIZE), and for batches of calls.

// One run in colocatedOneIn has all keys of a database in one partition, so that a listing returns several.
// As many have them in nearbyPartitions consecutive ones, so that the batch of a blocked range does.
const (
	colocatedOneIn   = 6
	nearbyPartitions = 3
)

// drawColocation renames the keys in some runs, so that they hash to one or a few partitions per database.
func (p *Params) drawColocation() {
	var width kv.Partition
	switch p.stream(0x11).IntN(colocatedOneIn) {
	case 0:
		width = 1
	case 1:
		width = nearbyPartitions
	default:
		return
	}
	at := map[kv.DB]kv.Partition{}
	for i := range p.Keys {
		k := &p.Keys[i]
		part, known := at[k.DB]
		if !known {
			at[k.DB] = k.partition()
			continue
		}
		name := bytes.Clone(k.Name)
		for n := 0; k.partition()/width != part/width; n++ {
			k.Name = fmt.Appendf(k.Name[:0], "%s.%d", name, n)
		}
	}
}

// drawList generates a listing of a key's partition, from its start or from a cursor, as KEYS and SCAN do.
// A third of them are counts instead, and a third are ranges, which may include later partitions. A range
// starts in its key's partition, because only that one can make it fail.
func (d *stepGenerator) drawList(k *Key, in *step.Input) {
	in.Op, in.Partition, in.N = step.OpList, k.partition(), pick[int64](d.rng, 1, 2, 1000)
	in.Hash = pick(d.rng, 0, 0, k.hash(), k.hash()+1)
	switch d.calls % 3 {
	case 0:
		in.Op = step.OpCount
	case 1:
		in.Op, in.Hash = step.OpListRange, max(in.Hash, k.partition().First())
		if d.calls%4 > 0 {
			in.Partition = kv.Partitions - 1
		}
	}
}

// partitionsToCount returns the set for a count: its key's partition, and for a count with N = 1 those of all
// other keys too.
func (cw *clientWorkload) partitionsToCount(in *step.Input) []byte {
	var set reqtable.PartitionSet
	for i := range cw.p.Keys {
		if k := &cw.p.Keys[i]; k.DB == in.DB && (k.partition() == in.Partition || in.N == 1) {
			set.Add(k.partition())
		}
	}
	return set.Append(nil)
}

// expandCountReply checks a count, which omits the partitions in left. A count of none or all of the keys
// makes a statement about each, which it records in the history.
func (cw *clientWorkload) expandCountReply(c *oracle.Call, left []byte) {
	c.Value = "" // the set is not a value
	var said []*oracle.Call
	for i := range cw.p.Keys {
		k := &cw.p.Keys[i]
		if p := k.partition(); k.DB == c.In.DB && wire.HasPartition(c.Partitions, p) && !wire.HasPartition(left, p) {
			said = append(said, c.ListingEntry(i, k.DB, k.Name, c.N > 0))
		}
	}
	switch n := int(c.N); {
	case n > len(said):
		cw.failf("NOGHOST", string(c.In.Key), "%s: the counted partitions have only %d keys", c, len(said))
	case n == 0 || n == len(said):
		cw.calls.history.Calls = append(cw.calls.history.Calls, said...)
	}
	if c.N > 0 {
		cw.cover(stateCounted)
	}
}

// drawBatch generates the calls that a multi-key MGET or DEL turns into: one per key, sent together.
func (d *stepGenerator) drawBatch(s *Step) {
	s.Settle, s.Batched = false, true
	client, op := d.rng.IntN(d.p.Clients), pick(d.rng, command.Get, command.Get, command.Del)
	for i := range d.p.Keys {
		k := &d.p.Keys[i]
		if op == command.Get {
			op = drawReadCommand(d.heads)
		}
		if d.rng.IntN(4) > 0 {
			s.Calls = append(s.Calls, oracle.Call{Client: client, Key: i, In: step.Input{Cmd: op, DB: k.DB, Key: k.Name}})
		}
	}
}

// expandListReply checks a page of a listing, and records in the history whether it showed each key.
func (cw *clientWorkload) expandListReply(c *oracle.Call, next kv.Hash, page []byte) {
	c.Value = "" // the page is not a value
	if c.In.Op == step.OpListRange && next != 0 && next <= c.In.Hash {
		cw.failf("LIVE", string(c.In.Key), "%s: the page does not advance", c)
	}
	shown := map[string]bool{}
	var e wire.Entry
	for rest, ok := wire.NextEntry(page, &e); ok; rest, ok = wire.NextEntry(rest, &e) {
		name, h := string(e.Key), kv.HashKey(e.DB, e.Key)
		isNeighbor := func(k Key) bool { return k.DB == e.DB && k.partition() == h.Partition() }
		if c.In.Op == step.OpListRange && !slices.ContainsFunc(cw.p.Keys, isNeighbor) {
			continue // it belongs to another workload
		}
		if shown[name] || e.DB != c.In.DB || !pageCovers(&c.In, next, h) {
			cw.failf("NOGHOST", name, "%s: %q is listed twice, or is not in the page", c, name)
		}
		shown[name] = true
	}
	if len(shown) > 1 {
		cw.cover(stateListedMany)
	}
	if next != next.Partition().First() {
		cw.cover(stateListedPart)
	}
	if c.In.Op == step.OpListRange && len(shown) > 0 {
		cw.cover(stateListedRange)
	}
	for i := range cw.p.Keys {
		if k := &cw.p.Keys[i]; k.DB == c.In.DB && pageCovers(&c.In, next, k.hash()) {
			cw.calls.history.Calls = append(cw.calls.history.Calls, c.ListingEntry(i, k.DB, k.Name, shown[string(k.Name)]))
			delete(shown, string(k.Name))
		}
	}
	for name := range shown {
		cw.failf("NOGHOST", name, "%s: %q is listed, but no client wrote it", c, name)
	}
}

// pageCovers reports whether hash h is in the range of a page whose continuation cursor is next.
func pageCovers(in *step.Input, next, h kv.Hash) bool {
	inRange := h.Partition() == in.Partition || in.Op == step.OpListRange && h.Partition() < in.Partition
	return inRange && h >= in.Hash && (next == 0 || h < next)
}

// listAll lists and counts every key's partition, which adds the key's final presence to the history.
func (cw *clientWorkload) listAll() {
	for i := range cw.p.Keys {
		k := &cw.p.Keys[i]
		in := step.Input{Op: step.OpList, DB: k.DB, Key: k.Name, Partition: k.partition(), Args: command.Args{N: 1000}}
		cw.sendCall(&oracle.Call{Key: i, In: in})
		in.Op = step.OpCount
		cw.sendCall(&oracle.Call{Key: i, In: in})
		in.Op, in.Hash = step.OpListRange, k.partition().First()
		cw.sendCall(&oracle.Call{Key: i, In: in})
		cw.w.Settle()
	}
}

// sendBatch sends a client's calls to the router in one step.
func (cw *clientWorkload) sendBatch(calls []oracle.Call) {
	if len(calls) > 0 && cw.sendCalls(calls[0].Client, calls...) {
		cw.cover(stateBatch)
	}
}
