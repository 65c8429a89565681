package command

import (
	"fmt"

	"github.com/zeebo/xxh3"

	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/tree"
)

// Stamp implements DS STAMP, with which dsctl copy notices the writes of other clients at a cost that does
// not depend on the size of a collection. It replies with a hash in hexadecimal, a space and the expiry (0:
// none), or with an empty string if the key does not exist. The reply does not change unless the key is
// written.
//
// DETAILS lets the caller tell a write from the expiry of a field. It adds these words:
//   - 0 if the hash covers the whole value; otherwise 1, plus the number of fields without an expiry
//   - the first expiry of a field
//   - a hash and an expiry for each field that expires, which the first hash then leaves out; of a paged hash
//     only the last expiry
var Stamp = register(Command{Name: "ds|stamp", Parse: parseStamp, Needs: Value, NoTouch: true, Run: stamp})

func parseStamp(_ *Command, argv [][]byte, a *Args) string {
	if len(argv) == 4 && EqualFold(argv[3], "details") {
		a.N = 1
	} else if len(argv) != 3 {
		return ErrSyntax
	}
	return ""
}

func stamp(r *Record, a *Args, e *Env) Reply {
	if !r.Live {
		return BulkReply("")
	}
	var sum, partial uint64
	var fields []byte
	switch details := a.N == 1; {
	case r.Tree() != 0:
		e.Trees.CloseAll()
		c := e.Trees.Open(r.Value)
		if sum, partial = hashEnds(c), 1; r.Type == kv.TypeHash {
			partial += uint64(c.Len(0))
		}
		if r.fieldTimes.First != 0 {
			partial -= uint64(c.Len(1) - indexRank(c, 0))
			fields = fmt.Appendf(nil, " 0 %d", e.ToWall(indexedExpiry(c, c.Len(1)-1)))
		}
	case details && r.Type == kv.TypeHash:
		e.Trees.CloseAll()
		sum, fields = hashFields(e.Trees.Open(r.Value), e)
	default:
		sum = xxh3.Hash(r.Value)
	}
	toWall := func(at int64) int64 {
		if at == 0 {
			return 0
		}
		return e.ToWall(at)
	}
	text := fmt.Appendf(nil, "%x %d", sum, toWall(r.Expiry))
	if a.N == 1 {
		text = fmt.Appendf(text, " %d %d%s", partial, toWall(r.fieldTimes.First), fields)
	}
	return Reply{Kind: Bulk, Bytes: text}
}

// hashFields hashes the fields without an expiry, and lists the others. The hash of no fields is kv.TypeHash.
func hashFields(c *tree.Collection, e *Env) (sum uint64, expiring []byte) {
	sum = uint64(kv.TypeHash)
	for it := range c.Items(0, 0, c.Len(0)) {
		f := decodeField(it.Value)
		if digest := xxh3.HashSeed(f.value, xxh3.Hash(it.Key)); f.expiry == 0 {
			sum += digest
		} else {
			expiring = fmt.Appendf(expiring, " %x %d", digest, e.ToWall(f.expiry))
		}
	}
	return sum, expiring
}

// hashEnds hashes the length and the first and last item of each tree. The record of a paged collection can't
// be hashed instead, because a checkpoint rewrites it.
func hashEnds(c *tree.Collection) (sum uint64) {
	for t := range tree.Trees {
		sum += uint64(c.Len(t))
		for _, rank := range [...]int{0, c.Len(t) - 1} {
			it, _ := c.At(t, rank)
			sum = xxh3.HashSeed(it.Value, xxh3.HashSeed(it.Key, sum))
		}
	}
	return sum
}
