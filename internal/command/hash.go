package command

import (
	"bytes"
	"encoding/binary"
	"iter"

	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/tree"
)

// hash is an open hash. Commands access fields only through it, because it hides the expired ones and
// maintains the expiry index.
//
// An expired field stays stored until a purge or a write removes it. So no command takes longer because a
// million fields have just expired.
type hash struct {
	r   *Record
	c   *tree.Collection
	e   *Env
	now int64

	indexed bool // the expiry index may have items
	purged  int  // the number of expired fields that were removed
}

// openHash opens the record's hash, which is empty if the key does not exist. ok is false if the key has
// another type.
func (r *Record) openHash(e *Env) (h hash, ok bool) {
	c := r.open(kv.TypeHash, e)
	return hash{r: r, c: c, e: e, now: r.fieldClock(e), indexed: r.fieldTimes.First != 0}, c != nil
}

// newHash returns an empty hash for hash.replace.
func (r *Record) newHash(e *Env) hash {
	return hash{r: r, c: e.newCollection(), e: e, now: r.fieldClock(e)}
}

// fieldClock returns the time by which the record's fields expire. A transaction that runs again keeps its
// Env.Now, although other clients may have seen later expiries before it locked this key.
func (r *Record) fieldClock(e *Env) int64 { return max(e.Now, r.ReadAt, r.SawExpired) }

// hides reports whether a field has expired, and if so records that the reply depends on it.
func (h *hash) hides(f *field) bool {
	if !f.expiredAt(h.now) {
		return false
	}
	h.r.SawExpired = max(h.r.SawExpired, f.expiry)
	return true
}

// expires reports whether any stored field has an expiry.
func (h *hash) expires() bool { return h.indexed }

// find returns the rank and contents of an unexpired field, given its key in tree 0.
func (h *hash) find(key []byte) (rank int, f field, found bool) {
	rank, b, found := h.c.Find(0, key)
	if f = decodeField(b); !found || h.hides(&f) {
		return rank, field{}, false
	}
	return rank, f, true
}

// get returns a field's value, which aliases the collection.
func (h *hash) get(name []byte) (value []byte, found bool) {
	_, b, found := h.c.Find(0, hashedKey(name))
	if h.indexed && h.hides(new(decodeField(b))) {
		return nil, false
	}
	return fieldValue(b), found
}

// expiredRanks returns the ranks [from, to) of the expired fields in tree 1.
func (h *hash) expiredRanks() (from, to int) {
	if !h.indexed || h.r.fieldTimes.First > h.now {
		return 0, 0
	}
	from = indexRank(h.c, 0)
	return from, max(from, indexRank(h.c, h.now+1))
}

// len returns the number of unexpired fields.
func (h *hash) len() int {
	from, to := h.expiredRanks()
	if from < to {
		h.hides(&field{expiry: indexedExpiry(h.c, to-1)})
	}
	return max(0, h.c.Len(0)-(to-from))
}

// all returns the Range of the unexpired fields.
func (h *hash) all(kind Kind, add func(*Reply, tree.Item)) Range {
	all := Range{Kind: kind, To: h.len(), Add: add, Reorder: orderedFields}
	if now := h.now; all.To < h.c.Len(0) {
		all.Filter = &Filter{Keep: func(it tree.Item) bool {
			f := decodeField(it.Value)
			return !f.expiredAt(now)
		}}
	}
	return all
}

// fields iterates over the unexpired fields, in the order of HGETALL.
func (h *hash) fields() iter.Seq[field] {
	return func(yield func(field) bool) {
		items := orderedFields(h.c)
		if items == nil {
			items = h.c.Items(0, 0, h.c.Len(0))
		}
		for it := range items {
			f := decodeField(it.Value)
			if f.name = memberOf(it.Key); !h.hides(&f) && !yield(f) {
				return
			}
		}
	}
}

// keepExpiry, as the expiry of hash.put, leaves that of an existing field unchanged.
const keepExpiry = -1

// put writes alternating fields and values with one expiry, and returns the number of new fields.
func (h *hash) put(pairs [][]byte, expiry int64) (added int64) {
	c := h.c
	first, wasOrdered := nextPosition(c)
	next, ordered := first, (wasOrdered || c.Len(0) == 0) && len(pairs) <= 2*maxListpackFields
	scratch := make([]byte, 0, 80)
	for i := range inTreeOrder(pairs, 2, h.e) {
		ordered = ordered && max(len(pairs[i]), len(pairs[i+1])) <= maxListpackValue
		key := hashedKey(pairs[i])
		rank, b, stored := c.Find(0, key)
		old := decodeField(b)
		f := field{value: pairs[i+1], position: old.position, expiry: expiry}
		if expiry == keepExpiry {
			f.expiry = old.expiry
		}
		if !stored || h.hides(&old) {
			if added, f.position, f.expiry = added+1, 0, max(expiry, 0); ordered {
				f.position, next = next, next+1
			}
			if stored {
				h.notePurge(1)
			}
		}
		it := tree.Item{Key: key, Value: f.append(scratch)}
		if len(it.Value) <= h.e.Trees.Cache.LargeBytes() { // a longer one must not outlive its copy in the tree's log
			scratch = it.Value[:0]
		}
		if stored {
			c.Replace(0, rank, it)
		} else {
			c.Insert(0, rank, it)
		}
		h.reindex(key, old.expiry, f.expiry)
	}
	switch ordered = ordered && c.Len(0) <= maxListpackFields; {
	case ordered && !wasOrdered:
		c.Insert(1, 0, tree.Item{Value: binary.AppendUvarint(nil, next)})
	case ordered && next != first:
		c.Replace(1, 0, tree.Item{Value: binary.AppendUvarint(nil, next)})
	case !ordered && wasOrdered:
		c.Remove(1, 0, 1)
	}
	return added
}

// setExpiry changes the expiry of a field that find has returned. It removes the field if that time has
// passed, and reports whether it did.
func (h *hash) setExpiry(rank int, key []byte, f field, at int64) (removed bool) {
	if at != 0 && at <= h.now {
		h.remove(rank, key, f)
		return true
	}
	old := f.expiry
	f.expiry = at
	h.c.Replace(0, rank, tree.Item{Key: key, Value: f.append(make([]byte, 0, 10+len(f.value)))})
	h.reindex(key, old, at)
	return false
}

// remove deletes a field that find has returned.
func (h *hash) remove(rank int, key []byte, f field) {
	h.c.Remove(0, rank, 1)
	h.reindex(key, f.expiry, 0)
}

// removeAll deletes the fields that every step-th argument names, and returns how many existed.
func (h *hash) removeAll(args [][]byte, step int) (removed int64) {
	for i := range inTreeOrder(args, step, h.e) {
		key := hashedKey(args[i])
		if rank, f, found := h.find(key); found {
			h.remove(rank, key, f)
			removed++
		}
	}
	return removed
}

// reindex moves a field within the expiry index. An expiry of 0 has no item.
func (h *hash) reindex(key []byte, from, to int64) {
	if from == to {
		return
	}
	if h.indexed = true; from != 0 {
		if rank, _, found := h.c.Find(1, indexKey(from, key)); found {
			h.c.Remove(1, rank, 1)
		}
	}
	if to != 0 {
		insertIfAbsent(h.c, 1, tree.Item{Key: indexKey(to, key)})
	}
}

// rebuildIndex derives the expiry index from tree 0, after either has lost pages.
func (h *hash) rebuildIndex() {
	h.c.Remove(1, indexRank(h.c, 0), h.c.Len(1))
	for rank := range h.c.Len(0) {
		it, _ := h.c.At(0, rank)
		h.reindex(it.Key, 0, decodeField(it.Value).expiry)
	}
}

// purge removes up to limit expired fields, the oldest first.
func (h *hash) purge(limit int) {
	from, to := h.expiredRanks()
	var keys [][]byte
	for it := range h.c.Items(1, from, min(to, from+limit)) {
		if len(it.Key) > indexTimeSize {
			keys = append(keys, bytes.Clone(it.Key))
		}
	}
	if len(keys) == 0 {
		return
	}
	h.notePurge(len(keys))
	h.hides(&field{expiry: int64(binary.BigEndian.Uint64(keys[len(keys)-1]))})
	h.c.Remove(1, from, len(keys))
	for _, key := range keys {
		if rank, _, found := h.c.Find(0, key[indexTimeSize:]); found {
			h.c.Remove(0, rank, 1)
		}
	}
}

func (h *hash) notePurge(fields int) {
	if h.purged == 0 {
		h.r.AddEvent("hexpired")
	}
	h.purged += fields
}

// save is Record.save for a hash. It also deletes the key if only expired fields are left.
func (h *hash) save(event string) {
	if !h.c.Changed() {
		return
	}
	times := h.times()
	if h.r.Purged += int64(h.purged); h.hides(&field{expiry: times.Last}) {
		h.r.Purged += int64(h.c.Len(0))
		h.r.AddEvent(event)
		h.r.Delete()
		return
	}
	if h.r.save(h.c, event); h.r.Live {
		h.r.fieldTimes = times
	}
}

// replace is Record.replace for a hash from newHash.
func (h *hash) replace(event string) {
	times := h.times()
	if times.Last != 0 && times.Last <= h.now {
		h.c.Remove(0, 0, h.c.Len(0))
	}
	if h.r.replace(kv.TypeHash, h.c, event); h.r.Live {
		h.r.fieldTimes = times
	}
}

// times reads First and Last from the expiry index.
func (h *hash) times() (t kv.FieldTimes) {
	if !h.indexed {
		return t
	}
	from, to := indexRank(h.c, 0), h.c.Len(1)
	if t.First = indexedExpiry(h.c, from); to-from >= h.c.Len(0) {
		t.Last = indexedExpiry(h.c, to-1)
	}
	return t
}
