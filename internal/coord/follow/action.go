package follow

import (
	"encoding/binary"
	"errors"
	"math"

	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/tree"
)

// Action is one change of a standby. step.ApplyKind says which fields it uses.
type Action struct {
	Kind step.ApplyKind
	DB   kv.DB
	N    int64 // the other database of a swap, or the first partition to clear
	Key  []byte

	// These are for step.ApplySet, and all but Value for step.ApplyRenew and step.ApplyLost.
	Type       kv.Type
	Expiry     int64  // as in kv.Head, on the primary's expiry clock
	WallOffset int64  // wall clock minus that clock
	Checksum   uint64 // as in kv.Head
	Value      []byte
}

// Input returns the request for the core, without its connection and tag.
func (a *Action) Input() step.Input {
	in := step.Input{Kind: step.InRequest, Op: step.OpApply, Apply: a.Kind, DB: a.DB, Key: a.Key}
	in.N = a.N
	switch a.Kind {
	case step.ApplySet:
		in.N, in.M, in.Value = a.computeWallExpiry(), int64(a.Type), a.Value
	case step.ApplyRenew:
		in.N, in.Value = a.computeWallExpiry(), kv.Head{Kind: kv.Live, Type: a.Type, Expiry: a.Expiry, Checksum: a.Checksum}.Append(nil)
	case step.ApplyLost:
		in.Value, _ = binary.Append(nil, binary.LittleEndian, lostHead{a.Type, a.Expiry, a.WallOffset, a.Checksum})
	}
	return in
}

// lostHead is the value of a step.ApplyLost.
type lostHead struct {
	Type               kv.Type
	Expiry, WallOffset int64
	Checksum           uint64
}

// Recover returns the step.ApplySet that replaces a step.ApplyLost, if the standby's own record has the lost value.
// That is so if the value reached the archive before the primary lost it, and a scan has listed its key again.
func Recover(lost *step.Input, ownType kv.Type, ownValue []byte) (set step.Input, ok bool) {
	var h lostHead
	_, err := binary.Decode(lost.Value, binary.LittleEndian, &h)
	a := Action{
		Kind: step.ApplySet, DB: lost.DB, Key: lost.Key, Value: ownValue,
		Type: h.Type, Expiry: h.Expiry, WallOffset: h.WallOffset, Checksum: h.Checksum,
	}
	if err != nil || h.Type != ownType || a.Validate() != nil {
		return set, false
	}
	set = a.Input()
	set.Conn, set.Tag = lost.Conn, lost.Tag
	return set, true
}

// computeWallExpiry returns the key's own expiry on the wall clock, which is all that the two sites share.
func (a *Action) computeWallExpiry() int64 {
	expiry := a.Expiry
	if a.Type.HasExpiringFields() {
		_, times := kv.SplitValue(a.Type, a.Value)
		expiry = times.Key
	}
	switch {
	case expiry == 0:
		return 0
	case a.WallOffset > 0 && expiry > math.MaxInt64-a.WallOffset:
		return math.MaxInt64
	}
	return max(1, expiry+a.WallOffset)
}

// Validate returns an error unless a store can have written the action's key and record.
func (a *Action) Validate() error {
	isPage := a.DB == kv.Pages
	switch {
	case a.Kind > step.ApplyLost:
		return nil
	case len(a.Key) > kv.MaxKey, isPage && !tree.IsPageKey(a.Key):
		return errors.New("the key is malformed")
	case a.Kind == step.ApplyRenew && (isPage || a.Type >= kv.Types || a.Type.HasExpiringFields() || a.Expiry < 0):
		return errors.New("no such record is renewed")
	case a.Kind != step.ApplySet:
		return nil
	case kv.Checksum(kv.Live, a.Expiry, a.Value) != a.Checksum:
		return errors.New("the checksum is wrong")
	case a.Type >= kv.Types || a.Expiry < 0:
		return errors.New("the type or the expiry is out of range")
	case isPage && (a.Type != kv.TypeString || a.Expiry != 0 || !tree.IsPage(a.Value)):
		return errors.New("the page is malformed")
	case a.Type != kv.TypeString && !a.isCollection():
		return errors.New("the collection is malformed")
	}
	return nil
}

func (a *Action) isCollection() bool {
	record, times := kv.SplitValue(a.Type, a.Value)
	if a.Type.HasExpiringFields() {
		head := times.Head(len(record))
		isOrdered := times.First > 0 && times.Key >= 0 && (times.Last == 0 || times.Last >= times.First)
		if !isOrdered || head.Type != a.Type || head.Expiry != a.Expiry {
			return false
		}
	}
	return tree.IsRecord(record)
}
