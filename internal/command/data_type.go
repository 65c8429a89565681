package command

import (
	"iter"

	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/rdb"
	"github.com/distributedstorage/ds/internal/kv/tree"
)

// DataType is the row of a type whose values are collections of package tree. The commands that accept a key of any
// type use it in place of the type's code. Each function gets a live record of the type, except Build.
type DataType struct {
	// Encoding returns the reply of OBJECT ENCODING. Nil stands for "raw".
	Encoding func(r *Record, c *tree.Collection) string
	// ListMembers returns the value for DUMP and for a restore from the archive, and describes it in value.
	ListMembers func(r *Record, value *rdb.Record, e *Env) iter.Seq[rdb.Member]
	// Build reads what ListMembers returns, for RESTORE. It must not change the record, which may have any type:
	// commit does that, and clears the expiry.
	Build func(r *Record, members rdb.Members, e *Env) (commit func(), err error)
	// Snapshot returns the value for DS SNAPSHOT, which dsctl reads, and the name by which dsctl knows that form.
	Snapshot func(r *Record, e *Env) (all Range, name string)
	// Salvage replaces a value that has lost pages by what is left of it. It returns the number of items saved, and a
	// note for the operator unless the result is simply a value with fewer members.
	Salvage func(r *Record, e *Env) (saved int, note string)

	// Sparse is nil unless a value is mostly zeros, and may therefore be longer than its payload may be.
	Sparse *SparseType
}

// SparseType lets DUMP and RESTORE move a value of up to Env.MaxString bytes in a payload of Env.MaxValue bytes.
type SparseType struct {
	// Measure returns the length of the value with its zeros.
	Measure func(r *Record, e *Env) int64
	// Compress returns the payload of the members, of at most limit bytes.
	Compress func(members rdb.Members, limit int64, pace rdb.Pace) ([]byte, error)
}

// dataTypes has no row for a flat string, and only Salvage for a paged one: see stringValue.
var dataTypes [kv.Types]DataType

// RegisterType sets the row of a type.
func RegisterType(t kv.Type, row DataType) { dataTypes[t] = row }

// snapshotItems returns a DataType.Snapshot that has one element, or one pair, for each item of tree 0.
func snapshotItems(kind Kind, add func(*Reply, tree.Item)) func(*Record, *Env) (Range, string) {
	return func(r *Record, e *Env) (Range, string) {
		return Range{Kind: kind, Add: add, To: e.Trees.Open(r.Value).Len(0)}, r.Type.String()
	}
}

// listItems returns a DataType.ListMembers that has one member for each item of tree 0.
func listItems(convert func(tree.Item) rdb.Member) func(*Record, *rdb.Record, *Env) iter.Seq[rdb.Member] {
	return func(r *Record, value *rdb.Record, e *Env) iter.Seq[rdb.Member] {
		c := r.open(r.Type, e)
		value.Len = int64(c.Len(0))
		return convertAll(c.Items(0, 0, c.Len(0)), convert)
	}
}

func convertAll[T any](all iter.Seq[T], convert func(T) rdb.Member) iter.Seq[rdb.Member] {
	return func(yield func(rdb.Member) bool) {
		for one := range all {
			if !yield(convert(one)) {
				return
			}
		}
	}
}

// commitBuilt completes a DataType.Build that has filled a new collection, or has failed with err.
func (r *Record) commitBuilt(t kv.Type, c *tree.Collection, err error) (commit func(), _ error) {
	if err == nil && c.Len(0) == 0 {
		err = errBadMembers
	}
	return func() {
		r.Expiry = 0
		r.PutCollection(t, c)
	}, err
}

// salvageItems is a DataType.Salvage that keeps the intact items.
func salvageItems(r *Record, e *Env) (saved int, note string) {
	return r.putSalvaged(copyCollection(e.Trees.OpenDamaged(r.Value), e)), ""
}

// putSalvaged replaces the record's collection, or deletes the key if nothing is left. It returns the number of
// members.
func (r *Record) putSalvaged(c *tree.Collection) int {
	if c.Len(0) == 0 {
		r.Delete()
	} else {
		r.PutCollection(r.Type, c)
	}
	return c.Len(0)
}
