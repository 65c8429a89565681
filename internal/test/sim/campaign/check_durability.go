package campaign

import "github.com/distributedstorage/ds/internal/kv"

// Relaxed durability may lose unsynced writes, but never data that was already on a disk: a hint or a
// buffered record may be removed only after another disk has the data. A power loss would expose a
// violation for about one second only, and the campaign avoids cutting power when data has no other copy
// (replica_model.go). This property is therefore checked directly after every step.

// checkDurable checks that each key's newest durable record is still on some disk, or was superseded.
func (r *run) checkDurable() {
	if !r.relaxedDurability() || r.out.Failure != nil {
		return
	}
	if !r.deposed.absent() { // there are two journals
		r.lastDurable = nil
		return
	}
	if v := r.w.Version(); v != r.durableLayout { // servers that lost their replica are no longer consulted
		r.lastDurable, r.durableLayout = nil, v
	}
	if r.lastDurable == nil {
		r.lastDurable = make([]kv.Head, len(r.p.Keys))
	}
	for i := range r.p.Keys {
		k := &r.p.Keys[i]
		switch {
		case r.anyCorrupt(k): // the journal may release a record that a server holds, even a corrupt one
			r.lastDurable[i] = kv.Head{}
			continue
		case r.internals().Changing(k.DB, k.Name):
			continue
		}
		left := r.newestDurable(k)
		// an expired record's tombstone has the same version
		if was := r.lastDurable[i]; left.Version.Less(was.Version) {
			r.failf("NOLOSS", string(k.Name), "%s was %s on a disk, and the newest that is on one is %s", k.Name, r.w.Head(was), r.w.Head(left))
		}
		r.lastDurable[i] = left
	}
}

// wipe erases the volume of a stopped server.
func (r *run) wipe(n int) {
	r.w.Servers[n].Wipe()
	r.resetCollected(n)
	r.backups[n], r.lastDurable = nil, nil
}
