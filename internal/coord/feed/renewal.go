package feed

import (
	"bytes"

	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/changes"
	"github.com/distributedstorage/ds/internal/kv/delta"
	"github.com/distributedstorage/ds/internal/kv/tree"
)

// A write that keeps its key's value is fed as a renewal, if the reader accepts those. Each further condition comes
// with the history that it prevents:
//
//  1. No catch-up or base is in progress, and the previous version is neither suspect nor damaged. Otherwise the
//     archive lacks the value.
//  2. That version does not expire within renewalCuts. Otherwise a cut of an earlier leader, whose clock was ahead, has
//     told readers that they may drop the value.
//  3. It is not from before a promotion. Otherwise the archive has the former owner's expiry, which may be earlier.
//  4. The record names no pages. Otherwise a reader of heads can't tell the collection's size.

const renewalCuts = 5

// isRenewal reports whether the archive's stream may get a new record without its value.
func (f *Feed) isRenewal(previous, h kv.Head, value []byte) bool {
	s, seq := f.stream, previous.Version.Seq
	isSimilar := previous.Length == h.Length && previous.Type == h.Type && !h.Type.HasExpiringFields()
	if !s.takesRenewals || !isSimilar || len(value) < f.Config.MinDeltaValue || len(value) > delta.MaxValue {
		return false
	}
	isArchived := s.caughtUp && s.Base == 0 && !s.Suspect.has(seq) && !s.Damaged.has(seq)
	isLasting := previous.LiveAt(f.Time.Expiry + renewalCuts*f.Config.CutMillis)
	isInherited := f.hasInherited() && seq <= f.inherited.hold
	isPaged := h.Type != kv.TypeString && tree.Of(value) != 0
	return isArchived && isLasting && !isInherited && !isPaged && kv.Checksum(kv.Live, previous.Expiry, value) == previous.Checksum
}

// addRenewal appends a renewal, unless the record that it renews waits for the next cut and can take its head.
func (b *backlog) addRenewal(r *changes.Record, hash kv.Hash, previous kv.Head) {
	slot := &b.recent[hash%recentSlots]
	if len(slot.value) > 0 && slot.DB == r.DB && slot.Head == previous && bytes.Equal(slot.Key, r.Key) {
		slot.Head = r.Head
		return
	}
	r.Renewal = true
	b.appendRecord(r, nil)
}
