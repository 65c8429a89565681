package search

import (
	"cmp"
	"context"
	"encoding/binary"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/zeebo/xxh3"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/datatools/respclient"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/fault"
	"github.com/distributedstorage/ds/internal/transport/respcodec"
)

var errNoServer = respcodec.Refusal(fault.NoServer.Text())

// record is the value of a key in a fakeStore. It is a hash, unless it has no fields.
type record struct {
	fields       map[string]string
	fieldExpires map[string]int64
	expiry       int64
	paged        bool // the log does not have its value
	seq          uint64
}

func hash(pairs ...string) *record {
	r := &record{fields: map[string]string{}}
	for pair := range slices.Chunk(pairs, 2) {
		r.fields[pair[0]] = pair[1]
	}
	return r
}

func (r *record) head() kv.Head {
	if r == nil {
		return kv.Head{Kind: kv.Tombstone, Version: kv.Version{Seq: 1}}
	}
	h := kv.Head{Kind: kv.Live, Type: kv.TypeHash, Version: kv.Version{Seq: r.seq}, Checksum: r.seq, Expiry: r.expiry}
	for name, value := range r.fields {
		h.Length += uint32(len(name) + len(value))
	}
	if r.fields == nil {
		h.Type = kv.TypeString
	} else if r.fieldExpires != nil {
		h.Type = kv.TypeExpiringHash
	}
	return h
}

// document returns what a read at a time finds.
func (r *record) document(now int64) *command.Document {
	if !r.head().LiveAt(now) || r.fields == nil {
		return nil
	}
	d := &command.Document{Head: r.head()}
	for _, name := range slices.Sorted(maps.Keys(r.fields)) {
		at := r.fieldExpires[name]
		if at != 0 && at <= now {
			d.LastExpired = max(d.LastExpired, at)
			continue
		}
		if at != 0 && (d.FieldExpiry == 0 || at < d.FieldExpiry) {
			d.FieldExpiry = at
		}
		for _, text := range []string{name, r.fields[name]} {
			d.Content = append(binary.AppendUvarint(d.Content, uint64(len(text))), text...)
		}
	}
	return d
}

// fakeStore implements store in memory. Its methods hold the lock, except while they wait.
type fakeStore struct {
	sync.Mutex
	random   *rand.Rand
	latency  time.Duration // the longest delay of each half of a round trip
	pageKeys int

	records map[string]*record
	seq     uint64
	durable int64 // a crash may set the clock back to this time

	prefixes []string
	logged   map[string]bool
	broken   bool
	sealed   *batch // of a transaction whose DS CHANGES was refused

	cutErr, listErr, writeErr error
	refusalRate               float64          // of the cuts
	readErrs                  map[string]error // by key
	afterList                 func()
	readDelay                 time.Duration // in addition to latency

	cuts, reads, listings int
}

func newFakeStore(seed uint64) *fakeStore {
	return &fakeStore{
		random: rand.New(rand.NewPCG(seed, 1)), pageKeys: 500, seq: 1, broken: true,
		records: map[string]*record{}, logged: map[string]bool{}, readErrs: map[string]error{},
	}
}

func readStoreClock() int64 { return time.Now().UnixMilli() }

func (f *fakeStore) locked(run func()) {
	f.Lock()
	defer f.Unlock()
	run()
}

func (f *fakeStore) set(key string, r *record) { f.locked(func() { f.setLocked(key, r) }) }

// setLocked writes a key, or deletes it if r is nil.
func (f *fakeStore) setLocked(key string, r *record) {
	f.seq++
	if r == nil {
		delete(f.records, key)
	} else {
		r.seq = f.seq
		f.records[key] = r
	}
	if slices.ContainsFunc(f.prefixes, func(prefix string) bool { return strings.HasPrefix(key, prefix) }) {
		f.logged[key] = true
	}
}

// breakLogLocked loses the changes since the last cut.
func (f *fakeStore) breakLogLocked() {
	f.broken = true
	f.sealed = nil
	clear(f.logged)
}

// travelLocked releases the lock for half of a round trip.
func (f *fakeStore) travelLocked(ctx context.Context) {
	if f.latency == 0 {
		return
	}
	delay := f.latency - time.Duration(f.random.Int64N(int64(f.latency*3/4)))
	f.Unlock()
	defer f.Lock()
	_ = respclient.Sleep(ctx, delay)
}

func (f *fakeStore) takeCut(ctx context.Context, r cutRequest) (batch, error) {
	f.Lock()
	defer f.Unlock()
	f.travelLocked(ctx)
	defer f.travelLocked(ctx)
	f.cuts++
	if f.cutErr != nil {
		return batch{}, f.cutErr
	}
	if len(r.busy) > 0 || f.sealed == nil {
		f.sealLocked()
	} else {
		f.sealed.stale = true
	}
	if f.random.Float64() < f.refusalRate {
		return batch{}, respcodec.Refusal(fault.Busy.Text())
	}
	b := *f.sealed
	for _, key := range r.busy {
		if d := f.readLocked(key); d != nil {
			b.entries = append(b.entries, entry{key: key, head: d.Head, document: d})
		}
	}
	b.broken = f.broken
	expires := func(e entry) bool { return e.head.Expiry != 0 && e.head.Expiry <= b.now }
	if b.broken || r.expiry != 0 && r.expiry <= b.now || slices.ContainsFunc(b.entries, expires) {
		f.durable = max(f.durable, b.now)
	}
	f.broken = false
	f.sealed = nil
	f.prefixes = r.prefixes
	return b, nil
}

func (f *fakeStore) sealLocked() {
	b := &batch{now: readStoreClock()}
	if f.sealed != nil {
		b.entries = f.sealed.entries
	}
	for _, key := range slices.Sorted(maps.Keys(f.logged)) {
		r := f.records[key]
		e := entry{key: key, head: r.head()}
		if f.random.Float64() < f.refusalRate {
			e.head = kv.Head{}
		} else if r != nil && !r.paged {
			e.document = r.document(b.now)
		}
		b.entries = append(b.entries, e)
	}
	clear(f.logged)
	f.sealed = b
}

func (f *fakeStore) readLocked(key string) *command.Document {
	r, now := f.records[key], readStoreClock()
	if r != nil && !r.head().LiveAt(now) {
		f.durable = now
	}
	return r.document(now)
}

func (f *fakeStore) read(ctx context.Context, keys []string, use func(int, reading) error) error {
	var delay time.Duration
	f.locked(func() { delay = f.readDelay })
	if delay > 0 {
		_ = respclient.Sleep(ctx, delay)
	}
	for i, key := range keys {
		var r reading
		f.locked(func() {
			if i == 0 {
				f.travelLocked(ctx)
			}
			if r.err = f.readErrs[key]; r.err == nil {
				r.document = f.readLocked(key)
			}
			if key != command.IndexesKey {
				f.reads++
			}
			if i == len(keys)-1 {
				f.travelLocked(ctx)
			}
		})
		if err := use(i, r); err != nil {
			return err
		}
	}
	return ctx.Err()
}

// list orders the keys by a hash, which is also the cursor.
func (f *fakeStore) list(ctx context.Context, prefix string, cursor uint64) (p page, err error) {
	f.Lock()
	defer f.Unlock()
	f.travelLocked(ctx)
	defer f.travelLocked(ctx)
	if f.listErr != nil {
		return page{}, f.listErr
	}
	if cursor == 0 {
		f.listings++
	}
	for key, r := range f.records {
		if strings.HasPrefix(key, prefix) && xxh3.HashString(key) >= cursor && r.head().LiveAt(f.durable) {
			p.entries = append(p.entries, entry{key: key, head: r.head()})
		}
	}
	slices.SortFunc(p.entries, func(a, b entry) int { return cmp.Compare(xxh3.HashString(a.key), xxh3.HashString(b.key)) })
	if len(p.entries) > f.pageKeys {
		p.next = xxh3.HashString(p.entries[f.pageKeys].key)
		p.entries = p.entries[:f.pageKeys]
	}
	if f.afterList != nil {
		f.afterList()
	}
	return p, nil
}

func (f *fakeStore) write(_ context.Context, words ...string) (int64, error) {
	f.Lock()
	defer f.Unlock()
	if f.writeErr != nil {
		return 0, f.writeErr
	}
	if words[0] == "EVAL" { // deleteScript
		for _, key := range words[3 : len(words)-1] {
			if r := f.records[key]; r != nil && r.fields != nil && words[len(words)-1] == "hash" {
				f.setLocked(key, nil)
			}
		}
		return 0, nil
	}
	next := hash()
	if r := f.records[words[1]]; r != nil {
		maps.Copy(next.fields, r.fields)
	}
	switch _, exists := next.fields[words[2]]; {
	case words[0] == "HSETNX" && !exists:
		next.fields[words[2]] = words[3]
	case words[0] == "HDEL" && exists:
		delete(next.fields, words[2])
	default:
		return 0, nil
	}
	f.setLocked(words[1], next)
	return 1, nil
}
