package migrate

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/distributedstorage/ds/internal/datatools/respclient"
)

// Result is the outcome of a copy that has cut over.
type Result struct {
	Keys        int64  `json:"keys"`          // source keys that were copied and have not expired
	OnlyInStore int64  `json:"only-in-store"` // keys that were in the store before and are not in the source
	Libraries   int    `json:"libraries"`     // of functions
	LeftOut     Groups `json:"left-out"`
	Conflicts   Group  `json:"conflicts"` // changed on both sides; the store keeps its own state
	Vanished    int64  `json:"vanished"`  // copied, but absent from a store that has restarted or failed over
	Replica     bool   `json:"replica"`   // the source is a replica, which may lag behind its primary
	// Problems lists the ways in which the copy is incomplete, apart from the keys that the Config says to
	// skip.
	Problems []string `json:"problems"`
}

// ErrStoppedEarly is returned by Copy if it is stopped before every key has been copied once.
var ErrStoppedEarly = errors.New("stopped before all keys were copied")

const (
	// followInterval is the pause between two rounds of following, and so the minimum lag.
	followInterval = 50 * time.Millisecond
	// massDeletion is the minimum number of missing keys that stops a rescan without further evidence of a
	// loss.
	massDeletion = 100
)

// copier is the state of one call of Copy. It outlives the connections to the source.
type copier struct {
	*Migration
	ledger lockedLedger
	warned sync.Map // reasons for skipping keys that have already been reported

	runIDs      map[string]bool // of the source's servers
	suspectLoss bool            // the source was flushed or restarted since the last complete scan
	outage      outage
	cutover     cutover
	libraries   libraryCopy
}

// Copy copies all keys and follows the source until stop ends. Then it cuts over: it copies the remaining
// changes, and returns once the source is quiet. ctx aborts it in any phase.
func (m *Migration) Copy(ctx, stop context.Context) (Result, error) {
	ctx, abort := context.WithCancelCause(ctx)
	defer abort(nil)
	m.setPhase(Copying)
	m.setRetries(retryAlways)
	defer context.AfterFunc(stop, func() { m.requestCutover(abort) })()
	c := &copier{Migration: m, ledger: lockedLedger{ledger: newLedger()}, runIDs: map[string]bool{}}
	c.cutover.period = m.quietPeriod
	store := &target{m: m, ctx: ctx}
	defer store.close()
	result, err := Result{}, errMustScan
	if m.replicates {
		result, err = c.followReplication(ctx, store)
	}
	if errors.Is(err, errMustScan) {
		result, err = c.followByScanning(ctx, store)
	}
	if err != nil && ctx.Err() != nil {
		err = context.Cause(ctx)
	}
	return result, err
}

// followByScanning is Copy for a source without a replication stream.
func (c *copier) followByScanning(ctx context.Context, store *target) (result Result, err error) {
	err = c.loadPreexisting(store, func(db int, keys []string) ([]fingerprint, error) { return store.fingerprints(db, keys, false) })
	for err == nil {
		if result, err = c.runSession(ctx, store); err == nil {
			return result, nil
		}
		c.suspectLoss = c.suspectLoss || errors.Is(err, errFlushed)
		c.setPhase(Reconnecting)
		err = c.backOff(ctx, &c.outage, err)
	}
	return Result{}, err
}

func (m *Migration) requestCutover(abort context.CancelCauseFunc) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.mu.syncedAt.IsZero() {
		abort(ErrStoppedEarly)
	}
	m.mu.stoppedAt = time.Now()
}

// loadPreexisting enters the keys that the store has into the ledger. From then on, a change to one of them
// is known to be a client's.
func (c *copier) loadPreexisting(store *target, read func(db int, keys []string) ([]fingerprint, error)) error {
	if !c.cfg.Replace {
		return nil
	}
	return store.scan(func(db int, keys []string) error {
		return store.retry(func(bool) error {
			found, err := read(db, keys)
			for i, state := range found {
				if state.present && !isTemporary(keys[i]) {
					c.ledger.put(db, keys[i], state, preexisting, 0)
				}
			}
			return err
		})
	})
}

// session is one set of connections to the source, from the scan until the cutover or a failure.
type session struct {
	*copier
	source      *source
	replicators []*replicator // by node
}

func (c *copier) runSession(ctx context.Context, store *target) (Result, error) {
	src, err := c.connectSource(ctx, true)
	if err != nil {
		return Result{}, err
	}
	defer src.close()
	s := &session{copier: c, source: src}
	for _, n := range src.nodes {
		r := &replicator{node: n, copier: c, target: &target{m: c.Migration, ctx: ctx}, used: make([]bool, n.databases)}
		r.streams, r.streamsAreDue = map[keyRef]struct{}{}, time.Now().Add(streamInterval)
		defer r.target.close()
		s.replicators = append(s.replicators, r)
	}
	s.noteRestarts()
	if err := s.follow(ctx, store); err != nil {
		return Result{}, err
	}
	return s.summarize(store)
}

func (s *session) noteRestarts() {
	for _, n := range s.source.nodes {
		if id := n.info["run_id"]; !s.runIDs[id] || id == "" {
			s.runIDs[id], s.suspectLoss = true, s.ledger.pass > 0 // before the first scan nothing can be lost
		}
	}
}

// follow runs rounds until the cutover is complete. A round copies all changes from before its start. The
// first one scans; so does every round if the source reports no changes.
func (s *session) follow(ctx context.Context, store *target) error {
	polling := slices.ContainsFunc(s.source.nodes, func(n *node) bool { return !n.tracking })
	hidesSwaps := slices.ContainsFunc(s.source.nodes, (*node).hidesSwaps)
	for first, scannedSinceStop := true, false; ; first = false {
		s.mu.Lock()
		stoppedAt, synced := s.mu.stoppedAt, !s.mu.syncedAt.IsZero()
		s.mu.Unlock()
		stopping, began := !stoppedAt.IsZero(), time.Now()
		if first && synced {
			s.setPhase(Rescanning)
		} else if first {
			s.setPhase(Copying)
		}
		syncedAt := began
		if first || polling || stopping && hidesSwaps && !scannedSinceStop {
			if err := s.scanAll(ctx, store); err != nil {
				return err
			}
			if scannedSinceStop = stopping; !polling {
				syncedAt = time.Now()
			}
		}
		err := s.source.forEachNode(func(n *node) error {
			r := s.replicators[n.index]
			if err := r.copyStreams(stopping); err != nil {
				return err
			}
			return r.catchUp(stopping)
		})
		if err != nil {
			return err
		}
		if err := s.copyLibraries(store, stopping); err != nil {
			return err
		}
		s.mu.Lock()
		if len(s.ledger.unstable) == 0 {
			s.mu.phase, s.mu.syncedAt = Following, syncedAt
		}
		s.mu.Unlock()
		s.outage = outage{}
		if s.cutover.finishRound(began, time.Now(), stoppedAt, s.ledger.changes, s.cfg.Timeout) {
			return nil
		}
		if err := respclient.Sleep(ctx, followInterval); err != nil {
			return err
		}
	}
}

// scanAll copies every key of the source, and then deletes the copied keys that the source no longer has.
func (s *session) scanAll(ctx context.Context, store *target) error {
	s.beginScan(s.source)
	s.ledger.pass++
	clear(s.ledger.unstable)
	s.ledger.holdDeletes = s.ledger.pass > 1
	var scanning atomic.Int64
	scanning.Store(int64(len(s.replicators)))
	err := s.source.forEachNode(func(n *node) error {
		r := s.replicators[n.index]
		err := s.scanNode(ctx, n, r.copyPage)
		for scanning.Add(-1); err == nil && scanning.Load() > 0; {
			if err = r.catchUp(false); err == nil {
				err = respclient.Sleep(ctx, followInterval)
			}
		}
		if err == nil {
			err = errors.Join(r.inspect(), r.checkChangeSet())
		}
		return err
	})
	if err != nil {
		return err
	}
	s.ledger.holdDeletes = false
	if err := s.deleteMissing(store); err != nil {
		return err
	}
	s.ledger.dropMissing()
	s.suspectLoss = false
	return nil
}

// countMissing fails if most keys of a shard are missing. The source has then been flushed, or has
// restarted without its data, and the store may have the only copy.
func (s *session) countMissing() (missing int64, err error) {
	for shard, count := range s.ledger.countMissing(s.source.ownerOf, s.store.now()) {
		if missing += count.missing; count.missing > count.keys/2 && (s.suspectLoss || count.missing >= massDeletion) {
			return 0, fmt.Errorf("%s has lost %d of %s in database %d, as after a flush, SWAPDB or a restart without persistence. "+
				"The store keeps them. If the loss is intended, FLUSHALL the store and copy again",
				s.source.nodes[shard.node].Name, count.missing, CountKeys(count.keys), shard.db)
		}
	}
	return missing, nil
}

func (s *session) deleteMissing(store *target) error {
	if missing, err := s.countMissing(); missing == 0 {
		return err
	}
	// The ledger has only hashes; the store has the names. Each key is read again before it is deleted.
	return store.scan(func(db int, keys []string) error {
		keys = slices.DeleteFunc(keys, func(key string) bool {
			e, known := s.ledger.get(db, key)
			return !known || !s.ledger.isMissing(e)
		})
		owned := s.source.splitByOwner(keys)
		return s.source.forEachNode(func(n *node) error { return s.replicators[n.index].copyKeys(db, owned[n.index]) })
	})
}

// warnOfOmissions warns, once per reason, that a key has appeared which the store can't hold. The copy
// continues, because the key may be gone again by the cutover. It also names each list that can't be read.
func (c *copier) warnOfOmissions(records []record) {
	for i := range records {
		if r := &records[i]; r.unstable {
			if _, warned := c.warned.LoadOrStore(r.String(), true); !warned {
				c.cfg.Note(fmt.Sprintf("the list %s is too large to be read at once, and its elements keep moving: "+
					"the copy waits for its producers and consumers to stop", r))
			}
		} else if r.leftOut != "" && !c.permits(r.leftOut) {
			if _, warned := c.warned.LoadOrStore(r.leftOut, true); !warned {
				c.cfg.Note(fmt.Sprintf("the source now has a key %s, which is skipped: %s", r.leftOut, r))
			}
		}
	}
}

func (s *session) summarize(store *target) (Result, error) {
	r := s.ledger.summarize(s.store.now())
	r.Replica = slices.ContainsFunc(s.source.nodes, (*node).isReplica)
	r.Problems = []string{}
	for _, line := range s.unapprovedLosses(r.LeftOut).Describe() {
		r.Problems = append(r.Problems, "the store cannot hold "+line)
	}
	r.Problems = append(r.Problems, slices.Sorted(maps.Values(s.libraries.refusals))...)
	r.Libraries = len(s.libraries.copied) - len(s.libraries.refusals)
	if r.Conflicts.Keys > 0 {
		r.Problems = append(r.Problems, "the store keeps its own state of "+r.Conflicts.Describe("that changed on both sides"))
	}
	if !s.cutover.quiet {
		r.Problems = append(r.Problems, "clients still write to the source, and their writes from now on are not copied")
	}
	var info respclient.Info
	err := store.retry(func(bool) (err error) {
		info, err = store.conn.ReadInfo("server", "stats", "commandstats")
		return err
	})
	before := s.store.info
	if err == nil && info["run_id"] != before["run_id"] {
		before = nil // the counters were reset, so only the keys themselves can show an earlier loss
		r.Vanished, err = s.countVanished(store)
	}
	if r.Vanished > 0 {
		r.Problems = append(r.Problems, "the store has restarted or failed over, and lacks "+CountKeys(r.Vanished)+
			" of those copied: unless clients have deleted them, they were evicted, flushed or lost")
	}
	if n := info.Int("evicted_keys") - before.Int("evicted_keys"); n > 0 {
		r.Problems = append(r.Problems, "the store has evicted "+CountKeys(n)+" during the copy (maxmemory)")
	}
	if countFlushes(info) > countFlushes(before) {
		r.Problems = append(r.Problems, "a client has flushed the store during the copy")
	}
	return r, err
}

// countVanished scans the store, and returns how many of the copied keys it no longer has.
func (s *session) countVanished(store *target) (int64, error) {
	s.ledger.pass++
	err := store.scan(func(db int, keys []string) error {
		for _, key := range keys {
			if e, known := s.ledger.get(db, key); known {
				s.ledger.put(db, key, e.state, e.owner, s.ledger.pass)
			}
		}
		return nil
	})
	return s.ledger.countUnseen(s.store.now()), err
}

func countFlushes(info respclient.Info) int64 {
	return info.Stat("cmdstat_flushall", "calls") + info.Stat("cmdstat_flushdb", "calls")
}
