package migrate

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/distributedstorage/ds/internal/datatools/respclient"
)

// A key must not expire in the store while the replication stream still has commands for it: a late INCR
// would start from zero, and a late PERSIST would find nothing. So an expiry that is near is held: the store
// gets a later one. It is released, which restores the true time, once the store has caught up with that
// time, and at the cutover. All times are in milliseconds.
const (
	holdHorizon = 10 * 60 * 1000      // an expiry is held from this long before it is due
	holdPeriod  = 24 * 60 * 60 * 1000 // by this much
)

// deadline is the expiry of a key or a field.
type deadline struct {
	at     int64 // in the source; 0: none
	stored int64 // in the store
}

func newDeadline(at, now int64) deadline {
	switch {
	case at == 0 || at >= now+holdHorizon:
		return deadline{at, at}
	case at+holdPeriod < now+2*holdHorizon:
		return deadline{at, now + holdPeriod}
	}
	return deadline{at, at + holdPeriod}
}

func (d deadline) isHeld() bool { return d.stored != d.at }

func (d deadline) isDue(now int64) bool { return d.at != 0 && d.at <= now+expiryTolerance }

// keyDeadlines are the expiries of a key and of its fields.
type keyDeadlines struct {
	deadline
	fields map[string]deadline
}

// deadlines follows the expiries of the source's keys. It does no I/O and reads no clock.
//
// It may keep the deadline of a collection that has lost its last member. That is harmless, because the store
// changes an expiry only if it is still the expected one. The same condition spares a client's renewal.
type deadlines struct {
	keys  map[keyRef]keyDeadlines
	swept [2]int64 // the times of the last two sweeps, the older one first
}

func (ds *deadlines) put(k keyRef, d keyDeadlines) {
	if d.at == 0 && len(d.fields) == 0 {
		delete(ds.keys, k)
	} else {
		ds.keys[k] = d
	}
}

// track records the effect of an operation on expiries, and replaces a near expiry in it by the held one. If
// the operation is skipped later, the store keeps the expiries that it would have displaced, so they become
// its releases. track reports whether the operation has anything left to do.
func (ds *deadlines) track(o *operation, now int64) bool {
	k := o.writes[len(o.writes)-1]
	old := ds.keys[k]
	next := old
	if o.effect != modifies {
		next, o.releases = keyDeadlines{}, releaseAll(k, old)
	}
	hold := func(word *string) {
		next.deadline = newDeadline(respclient.ToInt(*word), now)
		*word = strconv.FormatInt(next.stored, 10)
	}
	switch name := o.words[0]; {
	case name == "SET" && len(o.words) == 5:
		hold(&o.words[4])
	case name == "RESTORE" && o.effect == replaces:
		hold(&o.words[2])
	case name == "PEXPIREAT" && len(o.words) == 3:
		o.releases = releaseAll(k, keyDeadlines{deadline: old.deadline})
		hold(&o.words[2])
	case name == "PERSIST":
		next.deadline, o.releases = deadline{}, releaseAll(k, keyDeadlines{deadline: old.deadline})
	case o.effect == removes:
		o.expired = old.isDue(now)
	case o.effect == moves:
		next = ds.keys[o.writes[0]]
		o.releases = append(o.releases, releaseAll(o.writes[0], next)...)
		delete(ds.keys, o.writes[0])
	case name == "COPY" && len(o.reads) == 1:
		next = ds.keys[o.reads[0]]
		next.fields = maps.Clone(next.fields)
	case name == "HPEXPIREAT" && indexOfFields(o.words) > 2:
		if !next.expireFields(o, now) {
			return false
		}
	case len(old.fields) > 0:
		next.clearFields(o, now)
	}
	o.restates = o.restates && max(old.at-next.at, next.at-old.at) <= expiryTolerance
	ds.put(k, next)
	return true
}

// expireFields tracks HPEXPIREAT, and reports whether its condition holds for any field. The store can't
// evaluate the condition, because holding changes the order of two expiries.
func (d *keyDeadlines) expireFields(o *operation, now int64) bool {
	start, next := indexOfFields(o.words), newDeadline(respclient.ToInt(o.words[2]), now)
	condition := strings.ToUpper(o.words[3])
	if d.fields == nil {
		d.fields = map[string]deadline{}
	}
	fields := slices.DeleteFunc(o.words[start+2:], func(field string) bool {
		old, expires := d.fields[field]
		if condition == "NX" && expires || condition == "XX" && !expires ||
			condition == "GT" && (!expires || next.at <= old.at) || condition == "LT" && expires && next.at >= old.at {
			return true
		}
		d.displaceField(o, field)
		d.fields[field] = next
		return false
	})
	o.words = append([]string{"HPEXPIREAT", o.words[1], strconv.FormatInt(next.stored, 10), "FIELDS", strconv.Itoa(len(fields))}, fields...)
	return len(fields) > 0
}

// clearFields tracks the commands that remove the expiry of a field.
func (d *keyDeadlines) clearFields(o *operation, now int64) {
	first, step := 2, 1
	switch o.words[0] {
	case "HSET", "HMSET", "HSETNX":
		step = 2
	case "HPERSIST":
		first = 4
	case "HDEL":
		o.expired = !slices.ContainsFunc(o.words[2:], func(field string) bool { return !d.fields[field].isDue(now) })
	default:
		return
	}
	for i := first; i < len(o.words); i += step {
		d.displaceField(o, o.words[i])
	}
}

func (d *keyDeadlines) displaceField(o *operation, field string) {
	if old := d.fields[field]; old.isHeld() {
		o.releases = append(o.releases, retime(o.writes[0], old.stored, old.at, field))
	}
	delete(d.fields, field)
}

func releaseAll(k keyRef, d keyDeadlines) (ops []operation) {
	if d.isHeld() {
		ops = append(ops, retime(k, d.stored, d.at))
	}
	for field, f := range d.fields {
		if f.isHeld() {
			ops = append(ops, retime(k, f.stored, f.at, field))
		}
	}
	return ops
}

// Both scripts replace the expiry ARGV[1] by ARGV[2]. They allow for expiryTolerance.
const (
	retimeKeyScript = `if math.abs(redis.call('PEXPIRETIME', KEYS[1]) - ARGV[1]) <= 1000 then
redis.call('PEXPIREAT', KEYS[1], ARGV[2]) end`
	retimeFieldScript = `if redis.call('TYPE', KEYS[1]).ok == 'hash' and
math.abs(redis.call('HPEXPIRETIME', KEYS[1], 'FIELDS', 1, ARGV[3])[1] - ARGV[1]) <= 1000 then
redis.call('HPEXPIREAT', KEYS[1], ARGV[2], 'FIELDS', 1, ARGV[3]) end`
)

// retime returns the operation that changes the expiry of a key, or of one field.
func retime(k keyRef, from, to int64, field ...string) operation {
	words := append([]string{"EVAL", retimeKeyScript, "1", k.key, strconv.FormatInt(from, 10), strconv.FormatInt(to, 10)}, field...)
	if len(field) > 0 {
		words[1] = retimeFieldScript
	}
	return operation{db: k.db, words: words, effect: retimes, writes: []keyRef{k}}
}

// sweep returns the operations that hold the expiries that have come near, and release those up to syncedAt,
// a time whose changes the store has. They must be applied before the next sweep. lapsed reports that a key
// may have expired in the store before it was held.
func (ds *deadlines) sweep(now, syncedAt int64) (ops []operation, lapsed bool) {
	lapsed = len(ds.keys) > 0 && ds.swept[0] != 0 && now-ds.swept[0] >= holdHorizon-expiryTolerance
	if ds.swept = [2]int64{ds.swept[1], now}; lapsed || ds.swept[0] == 0 {
		ds.swept[0] = now
	}
	advance := func(k keyRef, d deadline, field ...string) deadline {
		next := d
		switch {
		case d.at == 0:
		case d.at < syncedAt-expiryTolerance:
			release := retime(k, d.stored, d.at, field...)
			release.expired = len(field) == 0
			ops, next = append(ops, release), deadline{}
		case d.stored < now+holdHorizon:
			next = newDeadline(d.at, now)
			ops = append(ops, retime(k, d.stored, next.stored, field...))
		}
		return next
	}
	for k, d := range ds.keys {
		before := len(ops)
		for field, f := range d.fields {
			if next := advance(k, f, field); next.at == 0 {
				delete(d.fields, field)
			} else if next != f {
				d.fields[field] = next
			}
		}
		if d.deadline = advance(k, d.deadline); len(ops) > before {
			ds.put(k, d)
		}
	}
	return ops, lapsed
}

// dueKeys returns the keys that have reached their expiry.
func (ds *deadlines) dueKeys(now int64) (keys []keyRef) {
	for k, d := range ds.keys {
		if d.isDue(now) {
			keys = append(keys, k)
		}
	}
	return keys
}

// releaseEverything returns the operations that give the store the true expiries.
func (ds *deadlines) releaseEverything() (ops []operation) {
	for k, d := range ds.keys {
		ops = append(ops, releaseAll(k, d)...)
	}
	clear(ds.keys)
	return ops
}
