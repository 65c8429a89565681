package command

import "github.com/distributedstorage/ds/internal/kv"

// KeyRange selects a page of a database's live keys, in hash order. It may span many partitions.
type KeyRange struct {
	From    kv.Hash
	Width   int    // partitions, starting with that of From
	Keys    int    // the number wanted; the page may have more or fewer
	Pattern []byte // unless it is empty, the page may omit the keys that do not match it

	dense bool // a page has ended before its range
}

// Last returns the last partition of the range.
func (r *KeyRange) Last() kv.Partition {
	return kv.Partition(min(int(r.From.Partition())+r.Width, kv.Partitions) - 1)
}

// End returns the position after the range, which is 0 at the end of the database.
func (r *KeyRange) End() kv.Hash { return (r.Last() + 1).First() }

// Advance moves the range to next, the end of its page. A page ends where the first server stops, and what
// the others have found beyond that is wasted. So the width follows the progress once a server has stopped
// early, and then grows slowly.
func (r *KeyRange) Advance(next kv.Hash) {
	switch {
	case next != r.End():
		r.Width, r.dense = max(1, int(next.Partition()-r.From.Partition())), true
	case r.dense:
		r.Width = min(r.Width+r.Width/4+1, kv.Partitions)
	default:
		r.Width = kv.Partitions
	}
	r.From = next
}
