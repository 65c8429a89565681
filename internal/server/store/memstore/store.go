package memstore

import (
	"fmt"
	"math"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/digest"
	"github.com/distributedstorage/ds/internal/kv/wire"
	"github.com/distributedstorage/ds/internal/server/replica"
	"github.com/distributedstorage/ds/internal/server/store"
)

// Store is an open volume. All its methods may be called at the same time.
type Store struct {
	mu      sync.Mutex
	volume  *Volume
	now     state       // what was applied
	durable replica.LSN // up to here, now is on the volume
	pending []change    // what is not, in order
	rotten  map[place]bool
	clock   uint32
	usage   map[place]kv.Used // Idle is when the latest use was
	highest kv.Version        // ever held since the store was opened
	failed  error             // final

	digests [kv.Partitions]digest.Digest      // of now
	used    [kv.Partitions / 64]atomic.Uint64 // partitions that ever held a record
}

var _ replica.Store = (*Store)(nil)

// Volume is the disk under the store.
func (s *Store) Volume() *Volume { return s.volume }

// Identity is what the volume says of itself.
func (s *Store) Identity() replica.Identity {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.now.identity
}

// SetIdentity replaces the identity, durably. The store id can't be changed.
func (s *Store) SetIdentity(id replica.Identity) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.failed != nil {
		return s.failed
	}
	if id.Store != s.now.identity.Store {
		panic(fmt.Sprintf("store: the store id is %v for ever, not %v", s.now.identity.Store, id.Store))
	}
	s.now.identity = id
	s.volume.disk.identity = id
	return nil
}

// Flushed is the flush version of a database.
func (s *Store) Flushed(db kv.DB) kv.Version {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.now.flushed[db]
}

// Touch does nothing: a model need not be fast.
func (s *Store) Touch([]replica.Touched) {}

// Head is the record's head and the batch that wrote it.
func (s *Store) Head(db kv.DB, key []byte) (kv.Head, replica.LSN) {
	s.mu.Lock()
	defer s.mu.Unlock()
	r := s.now.get(place{db, string(key)})
	return r.head, r.lsn
}

// Use is Head, and how the record is used. counts says that this is a use itself.
func (s *Store) Use(db kv.DB, key []byte, counts bool) (kv.Head, replica.LSN, kv.Used) {
	head, lsn := s.Head(db, key)
	s.mu.Lock()
	defer s.mu.Unlock()
	if !head.Exists() {
		return head, lsn, kv.Used{}
	}
	at := place{db, string(key)}
	if counts {
		s.use(at)
	}
	u := s.usage[at]
	u.Idle = s.clock - u.Idle
	return head, lsn, u
}

func (s *Store) use(at place) {
	if s.usage == nil {
		s.usage = map[place]kv.Used{}
	}
	s.usage[at] = kv.Used{Idle: s.clock, Often: min(s.usage[at].Often, 254) + 1}
}

// Clock tells how many seconds ago the store was opened.
func (s *Store) Clock(seconds uint32) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.clock = seconds
}

// Read appends the value to dst, if it is what was written.
func (s *Store) Read(db kv.DB, key, dst []byte) (kv.Head, []byte, replica.LSN, wire.Status) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.failed != nil {
		return kv.Head{}, dst, 0, wire.StatusFailed
	}
	at := place{db, string(key)}
	r := s.now.get(at)
	if !r.head.Exists() {
		return kv.Head{}, dst, 0, wire.StatusNone
	}
	if !r.intact() {
		s.setRotten(at, true)
		return r.head, dst, r.lsn, wire.StatusRotten
	}
	return r.head, append(dst, r.value...), r.lsn, wire.StatusOK
}

// ReadNow is Read: there is no disk to wait for.
func (s *Store) ReadNow(db kv.DB, key, dst []byte, _ *replica.Fetch) (kv.Head, []byte, replica.LSN, wire.Status) {
	return s.Read(db, key, dst)
}

// Verify checks the value. The model has no caches to bypass.
func (s *Store) Verify(db kv.DB, key []byte, _ *replica.Fetch) wire.Status {
	_, _, _, status := s.Read(db, key, nil)
	if status == wire.StatusOK {
		s.SetRotten(db, key, false)
	}
	return status
}

// SetRotten sets whether Apply accepts the record's version again, as a verification of it would.
func (s *Store) SetRotten(db kv.DB, key []byte, rotten bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.setRotten(place{db, string(key)}, rotten)
}

func (s *Store) setRotten(at place, rotten bool) {
	if !rotten {
		delete(s.rotten, at)
		return
	}
	if s.rotten == nil {
		s.rotten = map[place]bool{}
	}
	s.rotten[at] = true
}

// Scan appends a page of the partition's records, in the order database, hash, key.
func (s *Store) Scan(p kv.Partition, after kv.Cursor, dst []byte, maxBytes int) ([]byte, bool, replica.LSN) {
	s.mu.Lock()
	defer s.mu.Unlock()
	start := len(dst)
	for _, e := range s.sorted(p) {
		from := entry{hash: after.Hash, place: place{after.DB, string(after.Key)}}
		if c := e.compare(from); c < 0 || c == 0 && len(after.Key) > 0 {
			continue
		}
		if len(dst)-start >= maxBytes && len(dst) > start {
			return dst, true, s.now.lsn
		}
		dst = wire.AppendEntry(dst, &wire.Entry{DB: e.db, Head: e.head, Key: []byte(e.key)})
	}
	return dst, false, s.now.lsn
}

func (s *Store) sorted(p kv.Partition) []entry {
	var all []entry
	for at, r := range s.now.records[p] {
		all = append(all, entry{hash: at.hash(), place: at, head: r.head})
	}
	slices.SortFunc(all, entry.compare)
	return all
}

// Digest is kept with each change, as the engine keeps it. So simulated servers can compare it with
// their records.
func (s *Store) Digest(p kv.Partition) digest.Digest {
	if s.used[p/64].Load()>>(p%64)&1 == 0 { // nearly always, in a simulation
		return digest.Digest{}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.digests[p]
}

// Soonest is when the first record of the partition expires; 0 if it has deletes.
func (s *Store) Soonest(p kv.Partition) int64 {
	if s.used[p/64].Load()>>(p%64)&1 == 0 {
		return math.MaxInt64
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	soonest := int64(math.MaxInt64)
	for _, r := range s.now.records[p] {
		switch {
		case r.head.Kind != kv.Live:
			return 0
		case r.head.Expiry != 0:
			soonest = min(soonest, r.head.Expiry)
		}
	}
	return soonest
}

// count counts a record in, in place of the one that was held.
func (s *Store) count(at place, was, is kv.Head) {
	hash := at.hash()
	p := hash.Partition()
	s.used[p/64].Or(1 << (p % 64))
	s.digests[p].Remove(at.db, hash, was)
	s.digests[p].Add(at.db, hash, is)
}

// countAll counts all that is held.
func (s *Store) countAll() {
	for _, part := range s.now.records {
		for at, r := range part {
			s.count(at, kv.Head{}, r.head)
		}
	}
}

// Totals counts live records, and gives the highest version held since the store was opened.
func (s *Store) Totals() (live uint64, highest kv.Version) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, part := range s.now.records {
		for _, r := range part {
			if r.head.Kind == kv.Live {
				live++
			}
		}
	}
	return live, s.highest
}

// Keyspace counts the live records of each database that has some, by database.
func (s *Store) Keyspace(partitions []byte) (list []wire.Keyspace) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for p, part := range s.now.records {
		for at, r := range part {
			if r.head.Kind != kv.Live || !wire.Counts(partitions, p) {
				continue
			}
			i, found := slices.BinarySearchFunc(list, at.db, func(k wire.Keyspace, db kv.DB) int { return int(k.DB) - int(db) })
			if !found {
				list = slices.Insert(list, i, wire.Keyspace{DB: at.db})
			}
			list[i].Keys++
			list[i].Bytes += uint64(len(at.key)) + uint64(r.head.Length)
			if r.head.Expiry != 0 {
				list[i].Expires++
			}
		}
	}
	return list
}

// Room is without end.
func (s *Store) Room() replica.Room {
	return replica.Room{Space: wire.Space{Memory: math.MaxInt64, Disk: math.MaxInt64}}
}

// Keep has nothing to do.
func (s *Store) Keep() {}

// Tidy has nothing to do.
func (s *Store) Tidy() replica.Maintenance { return replica.NoChores }

// LSN is that of the latest batch.
func (s *Store) LSN() replica.LSN {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.now.lsn
}

// Rotten counts the records found rotten and not yet replaced.
func (s *Store) Rotten() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return uint64(len(s.rotten))
}

func (s *Store) note(v kv.Version) {
	if s.highest.Less(v) {
		s.highest = v
	}
}

// Close releases the volume. What was not synced is lost: the port promises no more.
func (s *Store) Close() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.release()
	return nil
}

func (s *Store) release() {
	if s.failed != store.ErrClosed {
		s.failed = store.ErrClosed
		s.volume.open = false
	}
}
