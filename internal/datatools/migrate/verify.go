package migrate

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/distributedstorage/ds/internal/datatools/respclient"
)

// Verification is the outcome of comparing both sides key by key.
type Verification struct {
	Equal       int64  `json:"equal"`       // keys with the same value and expiry
	Differences Groups `json:"differences"` // by their kind
	LeftOut     Groups `json:"left-out"`    // keys of the types that the Config says to skip
	// Libraries names the function libraries that differ, or that only one side has.
	Libraries []string `json:"different-libraries,omitempty"`
}

// Differs reports whether the two sides differ.
func (v *Verification) Differs() bool { return len(v.Differences)+len(v.Libraries) > 0 }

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
	holding bool      // a running copy holds the near expiries; see deadlines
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
	clients, err := store.ask("CLIENT", "LIST")
	if err != nil {
		return Verification{}, err
	}
	v.holding = strings.Contains(clients.Text, " name="+applierName+" ")
	m.beginScan(src)
	err = src.forEachNode(func(n *node) error {
		return m.scanNode(ctx, n, func(db int, keys []string) error { return v.compare(n, db, v.filterUnseen(db, keys)) })
	})
	if err == nil {
		err = store.scan(func(db int, keys []string) error {
			keys = slices.DeleteFunc(keys, func(key string) bool { return v.holding && isTemporary(key) })
			return v.compareAtOwners(db, v.filterUnseen(db, keys))
		})
	}
	for i := 0; err == nil && i < rechecks && len(v.mu.suspects) > 0; i++ {
		if err = respclient.Sleep(ctx, m.recheckInterval); err == nil {
			err = v.recheck()
		}
	}
	if err == nil {
		err = src.forEachNode((*node).inspect)
	}
	for _, s := range v.mu.suspects {
		v.mu.Differences.add(s.difference, s.String())
	}
	if err != nil {
		return v.mu.Verification, err
	}
	inSource, inStore, err := compareLibraries(src, store)
	v.mu.Libraries = inSource.differingNames(inStore)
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
		var found []record
		err := t.retry(func(bool) (err error) {
			if db >= v.store.databases { // the keys have vanished since the scan
				found = make([]record, len(names))
				return nil
			}
			found, err = t.readStates(db, names, false)
			return err
		})
		if err != nil {
			return err
		}
		v.mu.Lock()
		defer v.mu.Unlock()
		for _, r := range records {
			var inStore record
			if r.leftOut == "" {
				inStore, found = found[0], found[1:]
			}
			v.classifyLocked(r, inStore)
		}
		return nil
	})
}

func (v *verifier) classifyLocked(r, inStore record) {
	id := idOf(r.db, r.key)
	before, rechecked := v.mu.suspects[id]
	delete(v.mu.suspects, id)
	difference, heldUntil := otherExpiry, int64(0)
	if v.holding {
		heldUntil = v.store.now() + holdHorizon + expiryTolerance
	}
	switch {
	case r.leftOut != "" && v.permits(r.leftOut):
		v.mu.LeftOut.add(r.leftOut, r.String())
		return
	case r.leftOut != "":
		v.mu.Differences.add(missingInStore+", "+r.leftOut, r.String())
		return
	case r.unstable:
		difference = stillChanging
	case r.matches(&inStore, heldUntil):
		if inStore.state.present {
			v.mu.Equal++
		}
		return
	case rechecked && (!r.state.equal(before.state, expiryTolerance) || r.state.volatile != before.state.volatile):
		difference = stillChanging
	case !inStore.state.present:
		difference = missingInStore
	case !r.state.present:
		difference = onlyInStore
	case valueDigest(&r) != valueDigest(&inStore):
		difference = otherValue
	}
	if r.value, r.collection = "", (collection{}); len(v.mu.suspects) < maxSuspects {
		v.mu.suspects[id] = suspect{r, difference}
	} else {
		v.mu.Differences.add(difference, r.String())
	}
}
