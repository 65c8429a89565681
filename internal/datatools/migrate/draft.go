package migrate

import (
	"cmp"
	"slices"
	"strings"

	"github.com/zeebo/xxh3"

	"github.com/distributedstorage/ds/internal/datatools/dump"
)

// draft is the plan of one transaction. It changes the mirror only once the store has committed it.
type draft struct {
	*mirror
	operations int // of the batch
	steps      []step
	keys       map[keyRef]*keyPlan
	now        int64
	deadline   int64 // the first expiry among the keys on which the steps depend; 0: none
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
	stale    bool
	written  bool // by a step
	changed  bool // by a client of the source
	relative bool // a conflicting operation may have been relative
	// The key and its fields do not expire before these times; 0: never.
	expiry, fieldExpiry int64
}

// plan decides on a batch of operations whose keys have been inspected.
func (m *mirror) plan(ops []operation, now int64) *draft {
	d := &draft{mirror: m, now: now, operations: len(ops), keys: make(map[keyRef]*keyPlan, len(ops))}
	for i := range ops {
		if o := &ops[i]; o.effect == removes {
			d.planRemoval(o, i)
		} else {
			d.planWrite(o, i)
		}
	}
	return d
}

func (d *draft) key(k keyRef) *keyPlan {
	p := d.keys[k]
	if p == nil {
		p = &keyPlan{detached: d.detached[k]}
		_, p.stale = d.stale[k]
		if p.entry, _ = d.get(k.db, k.key); p.owner != preexisting {
			p.expiry, p.fieldExpiry = p.state.expiry, p.state.expiring().first
		}
		d.keys[k] = p
	}
	return p
}

func (d *draft) run(o *operation, origin int) {
	d.steps = append(d.steps, step{o, origin})
	expiry, fieldExpiry := o.expiry, o.fieldExpiry
	if o.effect == moves || o.words[0] == "COPY" {
		from := d.key(o.inputs()[0])
		expiry, fieldExpiry = from.expiry, from.fieldExpiry
	}
	for _, k := range o.writes {
		p := d.key(k)
		if p.written = true; o.effect != modifies {
			p.expiry, p.fieldExpiry = 0, 0
		} else if o.words[0] == "PERSIST" {
			p.expiry = 0
		}
	}
	p := d.key(o.writes[len(o.writes)-1])
	p.expiry, p.fieldExpiry = cmp.Or(expiry, p.expiry), earlier(fieldExpiry, p.fieldExpiry)
}

func (d *draft) runDelete(k keyRef, origin int) {
	if d.store.refusalOfName(k) == "" {
		o := translator{db: k.db}.onKey(removes, "DEL", k.key)
		d.run(&o, origin)
	}
}

func (d *draft) planRemoval(o *operation, origin int) {
	p := d.key(o.writes[0])
	deliberate := !isDue(p.expiry, d.now) && (p.state.present || p.written)
	switch p.detached = ""; p.owner {
	case preexisting: // it is not the source's key
		return
	case copied:
		d.runDelete(o.writes[0], origin)
		p.expiry = o.expiry
	default:
		if p.state = (fingerprint{}); deliberate {
			p.owner = conflicting
		}
	}
	p.changed = p.changed || deliberate && !o.loads
}

func (d *draft) planWrite(o *operation, origin int) {
	obstacle, deadline := d.findObstacle(o)
	for _, k := range o.writes {
		p := d.key(k)
		expires := o.words[0] == "HDEL" && isDue(p.fieldExpiry, d.now)
		p.changed = p.changed || !o.loads && !expires && !isNeverCopied(o, obstacle)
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
	d.deadline = earlier(d.deadline, deadline)
	d.run(o, origin)
}

// isNeverCopied reports whether an operation is on a key that the cutover will leave out too, so that it
// need not wait for such writes to end. By convention, the commands of modules have a dot in their names.
func isNeverCopied(o *operation, obstacle string) bool {
	_, ofKnownModule := dump.FindModuleType(o.words[0])
	ofOtherModule := strings.Contains(o.words[0], ".") && !ofKnownModule
	return strings.HasPrefix(obstacle, typeReason) || obstacle == databaseReason || obstacle == keyReason ||
		obstacle != "" && ofOtherModule
}

// findObstacle returns the reason why an operation can't run, or else the time until which it can.
func (d *draft) findObstacle(o *operation) (obstacle string, deadline int64) {
	obstacle = o.refusal
	for _, k := range o.inputs() {
		p := d.key(k)
		if obstacle = cmp.Or(obstacle, p.detached); o.loads {
			continue
		}
		// HDEL does not depend on the fields, and reading a large hash again could undo a client's write.
		if deadline = earlier(deadline, p.expiry); o.words[0] != "HDEL" || p.state.partial == 0 {
			deadline = earlier(deadline, p.fieldExpiry)
		}
	}
	if isDue(deadline, d.now) || slices.ContainsFunc(o.reads, func(k keyRef) bool { return d.key(k).owner != copied }) ||
		slices.ContainsFunc(o.writes, func(k keyRef) bool { return d.key(k).owner >= clientOwned }) {
		obstacle = cmp.Or(obstacle, dependentReason)
	}
	return obstacle, deadline
}

// skip records that the keys of an operation no longer follow the source. They keep their last state, unless
// loading them has shown that the store can't hold them.
func (d *draft) skip(o *operation, origin int, reason string) {
	for i, k := range o.writes {
		p, movedAway := d.key(k), o.effect == moves && i == 0
		p.pass = d.pass
		if p.owner >= clientOwned {
			restates := o.loads && o.words[0] == "SET" &&
				p.state.matches(fingerprint{present: true, digest: xxh3.HashString(o.words[2]), expiry: o.expiry}, d.now)
			expires := o.words[0] == "HDEL" && p.state.dropDueFields(len(o.words)-2, d.now)
			if p.detached = ""; !restates && !expires {
				p.owner = conflicting
				p.relative = p.relative || o.mayBeRelative()
			}
			continue
		}
		if p.owner == copied && (p.state.present || p.written) && (movedAway || o.loads) {
			d.runDelete(k, origin)
		}
		if p.detached, p.stale = reason, !o.loads; movedAway {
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
				failed[k], d.key(k).stale = reason, !s.loads
			}
		}
	}
	for k, reason := range failed {
		d.key(k).detached = reason
	}
}

// growingCommands can fail because their result exceeds the store's largest value.
var growingCommands = []string{"APPEND", "SETRANGE", "SETBIT", "BITFIELD", "RESTORE"}

// possibleFailures is the argument of recordFailures for a transaction whose reply was lost.
func (d *draft) possibleFailures() []string {
	reasons := make([]string, len(d.steps))
	for i, s := range d.steps {
		mayBeTooLong := slices.Contains(growingCommands, s.words[0]) && !s.loads // the length of a load was checked
		if mayBeTooLong || isDocumentCommand(s.words[0]) {
			reasons[i] = dependentReason
		}
	}
	return reasons
}

// recordStamp sets the key's state. It keeps the trace of what has expired on arrival.
func (p *keyPlan) recordStamp(stamp fingerprint, now int64) {
	if p.state = stamp; !stamp.present && isDue(earlier(p.expiry, p.fieldExpiry), now) {
		p.state = fingerprint{present: true, expiry: longAgo}
	} else if isDue(p.fieldExpiry, now) {
		p.state.fields = newExpiringFields(p.fieldExpiry, stamp.expiring().all)
	}
}

// longAgo is an expiry that has passed.
const longAgo = 1

// commit records that the store has committed the transaction. stamps are those of writtenKeys at its end. It
// returns the keys that have become detached.
func (d *draft) commit(stamps map[keyRef]fingerprint, now int64) (detached []keyRef) {
	for k, p := range d.keys {
		if p.written && p.owner == copied {
			p.recordStamp(stamps[k], now)
		}
		if p.changed {
			if d.changes++; d.unverified != nil {
				d.unverified[k] = 0
			}
		}
		if delete(d.stale, k); p.stale && p.detached != "" {
			d.stale[k] = struct{}{}
		}
		if isTemporary(k.key) {
			p.owner = min(p.owner, clientOwned)
		}
		if d.put(k.db, k.key, p.state, p.owner, p.pass); p.owner == conflicting {
			d.contested[k] = d.contested[k] || p.relative
		}
		if p.detached == "" {
			delete(d.detached, k)
		} else if d.detached[k] != p.detached {
			d.detached[k], detached = p.detached, append(detached, k)
		}
	}
	return detached
}
