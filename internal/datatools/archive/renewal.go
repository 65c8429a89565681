package archive

import (
	"bytes"

	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/changes"
	"github.com/distributedstorage/ds/internal/kv/delta"
)

// An image keeps a key's newest renewal beside its newest whole record, so the order of their arrival is irrelevant.
// Readers get them joined. A renewal without its value stays alone: a standby has that value already, and any other
// reader reports the key as damaged, as a reload does.

// renewalSlackMillis is how long after its expiry a value is kept for a renewal, in case a clock has gone back.
const renewalSlackMillis = 60_000

// mayBeRenewed reports whether a segment after a cut at the given expiry time may renew the record.
func (r *record) mayBeRenewed(now int64) bool {
	hasLength := r.Head.Length >= delta.MinValue && r.Head.Length <= delta.MaxValue
	return r.hasValue() && hasLength && r.Head.LiveAt(now-renewalSlackMillis)
}

// join returns the record that a key's renewal and its whole record describe. Either may be nil. It changes neither.
func join(renewal, whole *record) (*record, error) {
	switch {
	case renewal == nil, whole != nil && !renewal.Head.Newer(whole.Head):
		return whole, nil
	case whole == nil, whole.Damaged, whole.Head.Length != renewal.Head.Length:
		return renewal, nil
	}
	joined := &record{Record: whole.Record, value: whole.value}
	joined.Head = renewal.Head
	if whole.stream != nil {
		var err error
		if joined.value, err = whole.cloneValue(); err != nil {
			return nil, err
		}
	}
	if kv.Checksum(kv.Live, joined.Head.Expiry, joined.value) != joined.Head.Checksum {
		return renewal, nil
	}
	return joined, nil
}

// joinRenewals returns one record for each key of a cursor in recordOrder.
func joinRenewals(next cursor) cursor {
	var renewal record
	var ahead *record // has followed a renewal of another key
	return func() (r *record, err error) {
		if r, ahead = ahead, nil; r == nil {
			r, err = next()
		}
		if r == nil || !r.Renewal {
			return r, err
		}
		key := append(renewal.Key[:0], r.Key...)
		renewal = record{Record: r.Record}
		renewal.Key = key
		r, err = next()
		if err != nil {
			return nil, err
		}
		if r != nil && r.DB == renewal.DB && bytes.Equal(r.Key, key) {
			return join(&renewal, r)
		}
		ahead = r
		return &renewal, nil
	}
}

// markRenewalsDamaged is for a reload. The standby has no earlier values then, so a renewal would fail each attempt.
func markRenewalsDamaged(joined cursor) cursor {
	return func() (*record, error) {
		r, err := joined()
		if r != nil && r.Renewal {
			r = &record{Record: changes.Record{Entry: r.Entry, Damaged: true}}
		}
		return r, err
	}
}

// hasIntactCopy reports whether a record is damaged, and a renewal in the image has its head and a value. The record
// must stay out then, because it would replace the earlier version that has that value.
func (m *image) hasIntactCopy(r *record) (bool, error) {
	if !r.Damaged || !m.hasRenewals {
		return false, nil
	}
	found, err := m.find(r.DB, r.Key)
	return found != nil && found.Head == r.Head && found.hasValue(), err
}
