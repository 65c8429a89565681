package migrate

import (
	"cmp"
	"slices"
	"strconv"

	"github.com/distributedstorage/ds/internal/datatools/respclient"
)

// This file reads and compares the expiries of hash fields, on either side.

// expiringField is a field of a hash that has an expiry.
type expiringField struct {
	digest uint64 // of its name and value
	expiry int64
}

// addFieldExpiries turns each reply with the fields and values of a hash into one with triples. It drops a
// field that has vanished meanwhile.
func (n *node) addFieldExpiries(db int, keys []string, pages []*respclient.Reply) error {
	if !n.fieldExpiry {
		return nil
	}
	var asked []*respclient.Reply
	replies, err := n.doInDB(db, func(p *respclient.Pipeline) {
		for i, page := range pages {
			if fields := len(page.Items) / 2; fields > 0 {
				words := []string{"HPEXPIRETIME", keys[i], "FIELDS", strconv.Itoa(fields)}
				for f := range fields {
					words = append(words, page.Items[2*f].Text)
				}
				p.Add(words...)
				asked = append(asked, page)
			}
		}
	})
	for i, expiries := range replies {
		page := asked[i]
		if expiries.IsError() {
			*page = expiries
			continue
		}
		var triples []respclient.Reply
		for f, expiry := range expiries.Items[:min(len(expiries.Items), len(page.Items)/2)] {
			if expiry.N != -2 {
				triples = append(triples, respclient.Reply{Items: []respclient.Reply{page.Items[2*f], page.Items[2*f+1], expiry}})
			}
		}
		page.Items = triples
	}
	return err
}

// matches reports whether a key of the store has the record's value and expiries. An expiry up to heldUntil
// may also be held.
func (r *record) matches(inStore *record, heldUntil int64) bool {
	near := func(want, got int64) bool {
		if want != 0 && want <= heldUntil && got > want+holdPeriod/2 {
			want += holdPeriod
		}
		return (want == 0) == (got == 0) && max(want-got, got-want) <= expiryTolerance
	}
	return r.state.present == inStore.state.present && r.state.digest == inStore.state.digest &&
		near(r.state.expiry, inStore.state.expiry) &&
		slices.EqualFunc(r.expiring, inStore.expiring, func(a, b expiringField) bool { return a.digest == b.digest && near(a.expiry, b.expiry) })
}

// summarizeExpiring orders the record's expiring fields, and removes those that a scan has returned twice.
func (r *record) summarizeExpiring() {
	slices.SortFunc(r.expiring, func(a, b expiringField) int { return cmp.Compare(a.digest, b.digest) })
	r.expiring = slices.CompactFunc(r.expiring, func(a, b expiringField) bool { return a.digest == b.digest })
	for _, f := range r.expiring {
		r.state.volatile += uint32(f.digest) + uint32(f.digest>>32|1)*uint32(f.expiry)
		if second := uint32(min(f.expiry/1000, 1<<32-1)); r.state.firstFieldExpiry == 0 || second < r.state.firstFieldExpiry {
			r.state.firstFieldExpiry = second
		}
	}
}

// valueDigest returns a digest of the whole value, whichever of its fields expire.
func valueDigest(r *record) uint64 {
	sum := r.state.digest
	for _, f := range r.expiring {
		sum += f.digest
	}
	return sum
}
