package migrate

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/zeebo/xxh3"

	"github.com/distributedstorage/ds/internal/datatools/respclient"
	"github.com/distributedstorage/ds/internal/datatools/staging"
)

// mirror decides which operations of a replication stream the store runs. It does no I/O and reads no clock.
//
// An operation runs only if each of its keys is in the same state as in the source. A key can differ for two
// reasons. Either a client of the store has written it, which its stamp (DS STAMP) reveals: the ledger has
// the stamp that the copy left. Or it is detached: an earlier operation on it could not run. It stays so
// until the source replaces or deletes it, or until the cutover reads it from the source.
type mirror struct {
	*ledger
	store     *storeFacts
	detached  map[keyRef]string   // with the reason
	contested map[keyRef]struct{} // the conflicting keys
	// unconfirmed keys follow the stream, but the cutover reads them too; see draft.traceUnconfirmed.
	unconfirmed map[keyRef]struct{}
}

// dependentReason detaches a key that the store could hold.
const dependentReason = "computed from a key that differs in the store"

func newMirror(l *ledger, store *storeFacts) *mirror {
	return &mirror{
		ledger: l, store: store, detached: map[keyRef]string{}, contested: map[keyRef]struct{}{}, unconfirmed: map[keyRef]struct{}{},
	}
}

func parseStamp(text string) fingerprint {
	digest, expiry, present := strings.Cut(text, " ")
	sum, _ := strconv.ParseUint(digest, 16, 64)
	return fingerprint{present: present, digest: sum, expiry: min(respclient.ToInt(expiry), maxExpiry)}
}

func isTemporary(key string) bool { return strings.HasPrefix(key, staging.Prefix) }

// guardedKeys returns the keys of the operations that no client is known to have written, by database.
func (m *mirror) guardedKeys(ops []operation) []keyRef {
	var keys []keyRef
	for i := range ops {
		keys = append(append(keys, ops[i].writes...), ops[i].reads...)
	}
	slices.SortFunc(keys, compareKeys)
	return slices.DeleteFunc(slices.Compact(keys), func(k keyRef) bool {
		e, _ := m.get(k.db, k.key)
		return e.owner >= clientOwned || m.store.refusalOfName(k) != ""
	})
}

func compareKeys(a, b keyRef) int { return cmp.Or(a.db-b.db, strings.Compare(a.key, b.key)) }

// inspect compares the stamp of a key with the ledger, and reports whether a client has written the key.
func (m *mirror) inspect(k keyRef, found fingerprint, now int64) (written bool) {
	e, _ := m.get(k.db, k.key)
	if written = !e.state.explains(found, now); written {
		m.markClientOwned(&record{db: k.db, key: k.key})
	}
	return written
}

// draft is the plan of one transaction. It changes the mirror only once the store has committed it.
type draft struct {
	*mirror
	operations int // of the batch
	steps      []step
	keys       map[keyRef]*keyPlan
	changed    int64 // operations that show a client's write to the source
	replyLost  bool  // so the results of the steps are unknown
}

// step is a command of the transaction.
type step struct {
	*operation
	origin int // the index of the operation in the batch that it stands for
}

// keyPlan is the state of a key after the steps so far.
type keyPlan struct {
	entry
	detached string
	written  bool // by a step
}

// plan decides on a batch of operations whose keys have been inspected.
func (m *mirror) plan(ops []operation) *draft {
	d := &draft{mirror: m, operations: len(ops), keys: make(map[keyRef]*keyPlan, len(ops))}
	for i := range ops {
		switch o := &ops[i]; o.effect {
		case retimes:
			d.planRetiming(o, i)
		case removes:
			d.planRemoval(o, i)
		default:
			d.planWrite(o, i)
		}
	}
	return d
}

func (d *draft) key(k keyRef) *keyPlan {
	p := d.keys[k]
	if p == nil {
		p = &keyPlan{detached: d.detached[k]}
		p.entry, _ = d.get(k.db, k.key)
		d.keys[k] = p
	}
	return p
}

func (d *draft) run(o *operation, origin int) {
	d.steps = append(d.steps, step{o, origin})
	for _, k := range o.writes {
		d.key(k).written = true
	}
}

func (d *draft) runDelete(k keyRef, origin int) {
	if d.store.refusalOfName(k) == "" {
		o := translator{db: k.db}.onKey(removes, "DEL", k.key)
		d.run(&o, origin)
	}
}

func (d *draft) runReleases(o *operation, origin int) {
	for i := range o.releases {
		d.planRetiming(&o.releases[i], origin)
	}
}

func (d *draft) planRetiming(o *operation, origin int) {
	p := d.key(o.writes[0])
	if o.refusal == "" && p.owner != preexisting && d.store.refusalOfName(o.writes[0]) == "" {
		d.run(o, origin)
	}
	if o.expired && p.owner >= clientOwned {
		p.state = fingerprint{} // so the source's DEL is no conflict
	}
}

func (d *draft) planRemoval(o *operation, origin int) {
	p := d.key(o.writes[0])
	p.detached = ""
	deliberate := !o.expired && (p.state.present || p.written)
	switch {
	case p.owner == preexisting: // it is not the source's key
		return
	case p.owner == copied:
		d.runDelete(o.writes[0], origin)
	default:
		if p.state = (fingerprint{}); deliberate {
			p.owner = conflicting
		}
		d.runReleases(o, origin)
	}
	if deliberate {
		d.changed++
	}
}

func (d *draft) planWrite(o *operation, origin int) {
	obstacle := d.findObstacle(o)
	if !o.expired && !isNeverCopied(o, obstacle) {
		d.changed++
	}
	if obstacle != "" {
		d.skip(o, origin, obstacle)
		return
	}
	for _, k := range o.writes {
		p := d.key(k)
		// The source's key was absent, or else it would not be preexisting.
		if (p.owner == preexisting || p.detached != "") && o.effect != replaces {
			d.runDelete(k, origin)
		}
		p.owner, p.detached, p.pass = copied, "", d.pass
	}
	d.run(o, origin)
}

// isNeverCopied reports whether an operation is on a key that the cutover will leave out too, so that it
// need not wait for such writes to end. By convention, the commands of modules have a dot in their names.
func isNeverCopied(o *operation, obstacle string) bool {
	return strings.HasPrefix(obstacle, typeReason) || obstacle == databaseReason || obstacle == keyReason ||
		obstacle != "" && strings.Contains(o.words[0], ".")
}

// findObstacle returns the reason why an operation can't run, or "".
func (d *draft) findObstacle(o *operation) string {
	obstacle := o.refusal
	for _, k := range o.reads {
		if obstacle = cmp.Or(obstacle, d.key(k).detached); d.key(k).owner != copied {
			obstacle = cmp.Or(obstacle, dependentReason)
		}
	}
	for i, k := range o.writes {
		if o.effect == modifies || o.effect == moves && i == 0 {
			obstacle = cmp.Or(obstacle, d.key(k).detached)
		}
		if d.key(k).owner >= clientOwned {
			obstacle = cmp.Or(obstacle, dependentReason)
		}
	}
	return obstacle
}

// skip records that the keys of an operation no longer follow the source. A key that the store can't hold
// is deleted; one that it could hold keeps its last state.
func (d *draft) skip(o *operation, origin int, reason string) {
	d.runReleases(o, origin)
	for i, k := range o.writes {
		p, movedAway := d.key(k), o.effect == moves && i == 0
		p.pass = d.pass
		if p.owner >= clientOwned {
			if p.detached = ""; !o.expired && !(o.restates && p.state.present && p.state.digest == xxh3.HashString(o.words[2])) {
				p.owner = conflicting
			}
			continue
		}
		if p.owner == copied && (p.state.present || p.written) && (movedAway || p.detached == "" && reason != dependentReason) {
			d.runDelete(k, origin)
		}
		if p.detached = reason; movedAway {
			p.detached = ""
		}
	}
}

// writtenKeys returns the keys whose stamps commit needs, by database.
func (d *draft) writtenKeys() (keys []keyRef) {
	for k, p := range d.keys {
		if p.written && p.owner == copied {
			keys = append(keys, k)
		}
	}
	slices.SortFunc(keys, compareKeys)
	return keys
}

// recordFailures detaches the keys of the steps that have failed in a committed transaction, and those that
// later steps have derived from them. reasons has one element for each step, which is empty if it succeeded.
func (d *draft) recordFailures(reasons []string) {
	failed := map[keyRef]string{}
	for i, s := range d.steps {
		reason := reasons[i]
		for _, k := range slices.Concat(s.reads, s.writes) {
			reason = cmp.Or(reason, failed[k])
		}
		for _, k := range s.writes {
			if s.effect == removes && reasons[i] == "" {
				delete(failed, k)
			} else if reason != "" {
				failed[k] = reason
			}
		}
	}
	for k, reason := range failed {
		d.key(k).detached = reason
	}
}

// growingCommands can fail because their result exceeds the store's largest value.
var growingCommands = []string{"APPEND", "SETRANGE", "SETBIT", "BITFIELD", "RESTORE"}

// traceUnconfirmed notes the keys that may differ from the source's without a sign of it: those of uncertain
// steps, those of steps that may have failed unseen, and those derived from either.
func (d *draft) traceUnconfirmed() {
	isUnconfirmed := func(k keyRef) bool { _, found := d.unconfirmed[k]; return found }
	for _, s := range d.steps {
		if s.effect == removes {
			delete(d.unconfirmed, s.writes[0])
		} else if s.uncertain || d.replyLost && slices.Contains(growingCommands, s.words[0]) ||
			slices.ContainsFunc(s.reads, isUnconfirmed) || slices.ContainsFunc(s.writes, isUnconfirmed) {
			for _, k := range s.writes {
				d.unconfirmed[k] = struct{}{}
			}
		}
	}
}

// commit records that the store has committed the transaction. stamps are those of writtenKeys at its end. It
// returns the keys that have become detached.
func (d *draft) commit(stamps map[keyRef]fingerprint) (detached []keyRef) {
	d.changes += d.changed
	d.traceUnconfirmed()
	for k, p := range d.keys {
		if p.written && p.owner == copied {
			p.state = stamps[k]
		}
		if isTemporary(k.key) {
			p.owner = min(p.owner, clientOwned)
		}
		if d.put(k.db, k.key, p.state, p.owner, p.pass); p.owner == conflicting {
			d.contested[k] = struct{}{}
		}
		if p.detached == "" {
			delete(d.detached, k)
		} else if d.detached[k] != p.detached {
			d.detached[k], detached = p.detached, append(detached, k)
		}
	}
	return detached
}

// resolveConflict records the source's last state of a conflicting key, and whether the store has the same.
func (m *mirror) resolveConflict(r *record, equal bool) {
	owner := conflicting
	if equal {
		owner = clientOwned
	} else if len(m.conflicts) < maxExamples {
		m.conflicts[idOf(r.db, r.key)] = r.String()
	}
	m.put(r.db, r.key, r.state, owner, m.pass)
}

// expectAgain marks the keys of some slots and databases as missing, until an operation writes them.
func (m *mirror) expectAgain(covers func(slot uint16, db int) bool) {
	for slot, entries := range &m.slots {
		for id, e := range entries {
			if covers(uint16(slot), int(e.db)) {
				e.pass = 0
				entries[id] = e
			}
		}
	}
	for k := range m.detached {
		if covers(slotOf(k.key), k.db) {
			delete(m.detached, k)
		}
	}
}
