package rounds

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/wire"
)

// listing is a run's view of the keys of a database that it has locked (database_lock.go). It combines the
// ordinary listings and counts with the run's own records. The database does not change meanwhile, so
// it caches their results.
type listing struct {
	c  *Txns
	t  *Txn
	db kv.DB

	pages []*listedPage
	bytes int64            // of pages
	ahead command.KeyRange // what follows the latest page

	own     map[kv.Partition][]*LockedKey // the transaction's keys in the database
	indexed int                           // the prefix of Txn.Keys that own covers

	selected []listedKey // the buffers of list
	entries  []byte

	storedCount int64
	counted     bool
}

// listedKey is a live key.
type listedKey struct {
	hash kv.Hash
	wire.Entry
}

// listedPage has the stored keys between two positions that may match a pattern.
type listedPage struct {
	from, next kv.Hash     // next is 0 at the end of the database
	pattern    string      // empty for all keys
	keys       []listedKey // in hash order
	omitted    uint32      // keys that do not match
}

const (
	listedKeyBytes = 128 // memory of a listedKey without its name
	listedKeyWork  = 4   // in the unit of tree.Reader.Charge
	omittedKeyWork = 2   // on a server, so that a lookahead knows the cost of repeating the run
	listingShare   = 16  // the cache is emptied above this fraction of the budget
	maxListedPages = 256 // and at this number of pages
)

// openListing returns the view of a database. It may abort the run.
func (c *Txns) openListing(t *Txn, db kv.DB) *listing {
	c.requireDatabase(t, db)
	for _, l := range t.long.listings {
		if l.db == db {
			return l
		}
	}
	c.Stats.Listings++
	c.reads.History.ObserveExpired(&c.Work.Ops.Get(t.Lead).Write, t.Env.Now) // it may omit expired keys
	l := &listing{c: c, t: t, db: db, own: map[kv.Partition][]*LockedKey{}}
	t.long.listings = append(t.long.listings, l)
	return l
}

func (l *listing) flushed() bool { return slices.Contains(l.t.FlushedDBs, l.db) }

// list implements command.Store.List.
func (l *listing) list(r command.KeyRange) (entries []byte, next kv.Hash, omitted uint32) {
	page := &listedPage{}
	if !l.flushed() {
		page = l.load(r)
	}
	stored, next := page.find(&r)
	stored, next = cutPage(stored, r.Keys, next)
	keys := l.selected[:0]
	for p := r.From.Partition(); p <= (next - 1).Partition(); p++ {
		for _, h := range l.ownKeys(p) {
			l.t.charge(1)
			if h.Record.Live && h.Hash >= r.From && h.Hash <= next-1 {
				keys = append(keys, listedKey{h.Hash, wire.Entry{DB: l.db, Head: h.Record.Head(), Key: h.Key}})
			}
		}
		if len(keys) > r.Keys {
			next = earlierEnd(next, (p + 1).First())
		}
	}
	hasOwn := len(keys) > 0
	for _, k := range keysBefore(stored, next) {
		l.t.charge(listedKeyWork)
		if l.t.searchKey(l.db, k.hash, k.Key) < 0 {
			keys = append(keys, k)
		}
	}
	if hasOwn {
		slices.SortFunc(keys, func(a, b listedKey) int { return cmp.Compare(a.hash, b.hash) })
	}
	keys, next = cutPage(keys, r.Keys, next)
	entries = l.entries[:0]
	for i := range keys {
		entries = wire.AppendEntry(entries, &keys[i].Entry)
	}
	l.selected, l.entries = keys, entries
	if next == page.next {
		omitted = page.omitted
	}
	return entries, next, omitted
}

// find returns the page's keys in a range, and the position after them.
func (page *listedPage) find(r *command.KeyRange) (keys []listedKey, next kv.Hash) {
	next = earlierEnd(page.next, r.End())
	return keysBefore(keysFrom(page.keys, r.From), next), next
}

// has reports whether a key is among the cached ones.
func (l *listing) has(h *LockedKey) bool {
	return h.DB == l.db && slices.ContainsFunc(l.pages, func(page *listedPage) bool {
		keys := keysFrom(page.keys, h.Hash)
		return len(keys) > 0 && bytes.Equal(keys[0].Key, h.Key)
	})
}

// earlierEnd returns the earlier of two positions, of which 0 is the end of the database.
func earlierEnd(a, b kv.Hash) kv.Hash { return min(a-1, b-1) + 1 }

// keysFrom returns the keys from a position on.
func keysFrom(keys []listedKey, from kv.Hash) []listedKey {
	at, _ := slices.BinarySearchFunc(keys, from, func(k listedKey, h kv.Hash) int { return cmp.Compare(k.hash, h) })
	return keys[at:]
}

// keysBefore returns the keys before a position, of which 0 is the end of the database.
func keysBefore(keys []listedKey, end kv.Hash) []listedKey {
	if len(keys) == 0 || keys[len(keys)-1].hash <= end-1 {
		return keys
	}
	return keys[:len(keys)-len(keysFrom(keys, end))]
}

// cutPage returns the first n keys, and further ones with the same hash. next is the position of the rest,
// or end if there is none.
func cutPage(keys []listedKey, n int, end kv.Hash) (page []listedKey, next kv.Hash) {
	for n = max(n, 1); n < len(keys); n++ {
		if keys[n].hash != keys[n-1].hash {
			return keys[:n], keys[n].hash
		}
	}
	return keys, end
}

// ownKeys returns the transaction's keys in a partition of the database.
func (l *listing) ownKeys(p kv.Partition) []*LockedKey {
	for ; l.indexed < len(l.t.Keys); l.indexed++ {
		if h := l.t.Keys[l.indexed]; h.DB == l.db {
			l.own[h.Hash.Partition()] = append(l.own[h.Hash.Partition()], h)
		}
	}
	return l.own[p]
}

// load returns a page that has the start of a range. It reads further ahead with each consecutive page.
func (l *listing) load(r command.KeyRange) *listedPage {
	for _, page := range slices.Backward(l.pages) {
		covers := page.from <= r.From && r.From <= page.next-1
		if covers && (page.pattern == "" || page.pattern == string(r.Pattern)) {
			return page
		}
	}
	if l.bytes > l.t.memory.limit/listingShare || len(l.pages) == maxListedPages {
		l.c.reserve(l.t, -l.bytes)
		l.pages, l.bytes = nil, 0
	}
	if l.ahead.From != r.From || r.From == 0 {
		l.ahead = command.KeyRange{From: r.From}
	}
	l.ahead.Width, l.ahead.Pattern = max(l.ahead.Width, r.Width), r.Pattern
	l.ahead.Keys = min(max(4*l.ahead.Keys, r.Keys), int(l.c.Config.ListPageKeys))
	page := l.loadRange()
	l.pages = append(l.pages, page)
	return page
}

// loadRange reads the first keys of l.ahead.
func (l *listing) loadRange() *listedPage {
	query := step.Input{Op: step.OpListRange, DB: l.db, Args: command.Args{M: l.t.Env.Now}}
	query.SetRange(&l.ahead)
	reply := l.t.long.run.Query([]step.Input{query})[0]
	l.t.charge(omittedKeyWork * int(reply.Misses))
	page := &listedPage{from: l.ahead.From, next: kv.Hash(reply.N), pattern: string(l.ahead.Pattern), omitted: reply.Misses}
	l.ahead.Advance(page.next)
	l.reserve(int64(len(page.pattern)))
	page.keys = l.decodeKeys(reply.Bytes)
	return page
}

// decodeKeys returns the live keys of a reply. A router crash may have left a record on one replica only.
// Such a key is read, so that late correction keeps what the run has seen from being undone.
func (l *listing) decodeKeys(entries []byte) (keys []listedKey) {
	size := int64(len(entries))
	var e wire.Entry
	var reads []step.Input
	for rest, ok := wire.NextEntry(entries, &e); ok; rest, ok = wire.NextEntry(rest, &e) {
		l.t.charge(listedKeyWork)
		hash := kv.HashKey(l.db, e.Key)
		if l.c.reads.History.Suspect.Has(hash.Partition(), e.Head.Version) && l.t.searchKey(l.db, hash, e.Key) < 0 {
			reads = append(reads, step.Input{Cmd: command.Exists, DB: l.db, Key: e.Key})
		}
		if e.Head.LiveAt(l.t.Env.Now) {
			keys, size = append(keys, listedKey{hash, e}), size+listedKeyBytes
		}
	}
	l.t.long.run.Query(reads)
	l.reserve(size)
	return keys
}

func (l *listing) reserve(size int64) {
	l.bytes += size
	l.c.reserve(l.t, size)
}

// count implements command.Store.Count.
func (l *listing) count() int64 {
	flushed, stored, own := l.flushed(), int64(0), int64(0)
	if !flushed {
		stored = l.countStored()
	}
	for _, h := range l.t.Keys[:l.t.held] {
		if l.t.charge(1); h.DB != l.db {
			continue
		}
		if h.Record.Live {
			own++
		}
		if !flushed && l.c.holder(h).Found.LiveAt(l.t.Env.Now) {
			stored--
		}
	}
	return max(0, stored) + own
}

// countStored returns the number of keys before the transaction. It lists the partitions that the servers
// cannot count.
func (l *listing) countStored() int64 {
	if l.counted {
		return l.storedCount
	}
	l.counted = true
	left, liveAt := bytes.Repeat([]byte{0xff}, kv.Partitions/8), l.t.Env.Now
	if isLoneCount := l.t.scriptKind == command.Builtin && l.c.request(l.t).Op == step.OpMultiKey; isLoneCount {
		liveAt = 0 // no read must agree with it, so it need not list the partitions with suspect versions
	}
	for progress := true; progress; {
		reply := l.t.long.run.Query([]step.Input{{Op: step.OpCount, DB: l.db, Args: command.Args{Value: left, M: liveAt}}})[0]
		l.storedCount += reply.N
		progress, left = !bytes.Equal(left, reply.Bytes), reply.Bytes
	}
	for p := range kv.Partition(kv.Partitions) {
		if wire.HasPartition(left, p) {
			l.storedCount += l.countListed(p)
		}
	}
	return l.storedCount
}

// countListed returns the number of a partition's stored keys. A locked key counts as the transaction has read it,
// because a server that has returned since then may list a suspect version.
func (l *listing) countListed(p kv.Partition) (n int64) {
	for _, h := range l.ownKeys(p) {
		n += command.BoolToInt(l.holds(h.Hash, h.Key) && l.c.holder(h).Found.LiveAt(l.t.Env.Now))
	}
	r := command.KeyRange{From: p.First(), Width: 1, Keys: int(l.c.Config.ListPageKeys)}
	for {
		keys, next := l.load(r).find(&r)
		for _, k := range keys {
			n += command.BoolToInt(!l.holds(k.hash, k.Key))
		}
		if next == r.End() {
			return n
		}
		r.From = next
	}
}

// holds reports whether the transaction has locked a key of the database.
func (l *listing) holds(hash kv.Hash, key []byte) bool {
	at := l.t.searchKey(l.db, hash, key)
	return at >= 0 && at < l.t.held
}
