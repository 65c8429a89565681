package migrate

import (
	"context"
	"slices"
	"sync"
	"time"
)

// Verification is the outcome of comparing both sides key by key.
type Verification struct {
	Equal       int64  `json:"equal"`       // keys with the same value and expiry
	Differences Groups `json:"differences"` // by their kind
	LeftOut     Groups `json:"left-out"`    // keys of the types that the Config says to skip
}

// The kinds of difference.
const (
	missingInStore = "missing in the store"
	onlyInStore    = "only in the store"
	otherValue     = "with a different value"
	otherExpiry    = "with a different expiry"
	stillChanging  = "still changing in the source"
)

// A difference may be a change that a running copy has yet to apply, so it is compared again a few times.
const (
	rechecks        = 3
	recheckInterval = 400 * time.Millisecond
	maxSuspects     = 100_000 // further differences are reported without a recheck
)

// suspect is a key that differed when it was last compared.
type suspect struct {
	record     // without its value
	difference string
}

// verifier is the state of one call of Verify.
type verifier struct {
	*Migration
	source  *source
	targets []*target // by node
	mu      struct {
		sync.Mutex
		Verification
		seen     map[keyID]struct{} // SCAN may return a key twice
		suspects map[keyID]suspect
	}
}

// Verify compares every key of the source with the store, and looks for keys that only the store has. It
// writes nothing.
func (m *Migration) Verify(ctx context.Context) (Verification, error) {
	m.setPhase(Verifying)
	store, src, err := m.connectBoth(ctx)
	if err != nil {
		return Verification{}, err
	}
	defer store.close()
	defer src.close()
	v := &verifier{Migration: m, source: src}
	v.mu.Differences, v.mu.LeftOut = Groups{}, Groups{}
	v.mu.seen, v.mu.suspects = map[keyID]struct{}{}, map[keyID]suspect{}
	for range src.nodes {
		t := &target{m: m, ctx: ctx}
		defer t.close()
		v.targets = append(v.targets, t)
	}
	m.beginScan(src)
	err = src.forEachNode(func(n *node) error {
		return m.scanNode(ctx, n, func(db int, keys []string) error { return v.compare(n, db, v.filterUnseen(db, keys)) })
	})
	if err == nil {
		err = store.scan(func(db int, keys []string) error { return v.compareAtOwners(db, v.filterUnseen(db, keys)) })
	}
	for i := 0; err == nil && i < rechecks && len(v.mu.suspects) > 0; i++ {
		if err = sleep(ctx, recheckInterval); err == nil {
			err = v.recheck()
		}
	}
	if err == nil {
		err = src.forEachNode((*node).inspect)
	}
	for _, s := range v.mu.suspects {
		v.mu.Differences.add(s.difference, s.String())
	}
	return v.mu.Verification, err
}

func (v *verifier) filterUnseen(db int, keys []string) []string {
	v.mu.Lock()
	defer v.mu.Unlock()
	return slices.DeleteFunc(keys, func(key string) bool {
		id := idOf(db, key)
		_, seen := v.mu.seen[id]
		v.mu.seen[id] = struct{}{}
		return seen
	})
}

func (v *verifier) recheck() error {
	byDB := map[int][]string{}
	for _, s := range v.mu.suspects {
		byDB[s.db] = append(byDB[s.db], s.key)
	}
	for db, all := range byDB {
		for keys := range slices.Chunk(all, batchKeys) {
			if err := v.compareAtOwners(db, keys); err != nil {
				return err
			}
		}
	}
	return nil
}

func (v *verifier) compareAtOwners(db int, keys []string) error {
	owned := v.source.splitByOwner(keys)
	return v.source.forEachNode(func(n *node) error { return v.compare(n, db, owned[n.index]) })
}

// compare reads keys on both sides.
func (v *verifier) compare(n *node, db int, keys []string) error {
	t := v.targets[n.index]
	return n.read(db, keys, &v.store, func(records []record) error {
		var names []string
		for i := range records {
			if records[i].leftOut == "" {
				names = append(names, records[i].key)
			}
		}
		var found []fingerprint
		err := t.retry(func(bool) (err error) {
			if db >= v.store.databases { // the keys have vanished since the scan
				found = make([]fingerprint, len(names))
				return nil
			}
			found, err = t.fingerprints(db, names, false)
			return err
		})
		if err != nil {
			return err
		}
		v.mu.Lock()
		defer v.mu.Unlock()
		for _, r := range records {
			var inStore fingerprint
			if r.leftOut == "" {
				inStore, found = found[0], found[1:]
			}
			v.classifyLocked(r, inStore)
		}
		return nil
	})
}

func (v *verifier) classifyLocked(r record, inStore fingerprint) {
	id := idOf(r.db, r.key)
	before, rechecked := v.mu.suspects[id]
	delete(v.mu.suspects, id)
	difference := otherExpiry
	switch {
	case r.leftOut != "" && v.permits(r.leftOut):
		v.mu.LeftOut.add(r.leftOut, r.String())
		return
	case r.leftOut != "":
		v.mu.Differences.add(missingInStore+", "+r.leftOut, r.String())
		return
	case r.unstable:
		difference = stillChanging
	case r.state.equal(inStore, expiryTolerance):
		if inStore.present {
			v.mu.Equal++
		}
		return
	case rechecked && !r.state.equal(before.state, expiryTolerance):
		difference = stillChanging
	case !inStore.present:
		difference = missingInStore
	case !r.state.present:
		difference = onlyInStore
	case r.state.digest != inStore.digest:
		difference = otherValue
	}
	if r.value, r.collection = "", (collection{}); len(v.mu.suspects) < maxSuspects {
		v.mu.suspects[id] = suspect{r, difference}
	} else {
		v.mu.Differences.add(difference, r.String())
	}
}
