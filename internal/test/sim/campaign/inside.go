package campaign

import (
	"github.com/distributedstorage/ds/internal/coord"
	"github.com/distributedstorage/ds/internal/coord/rows"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/placement"
)

// inside is all that the campaign reads of a router that the router tells nobody: the rest it
// learns as clients, servers and operators do. Another core, or other rows in the journal, have to
// answer this; the campaign stays as it is.
type inside interface {
	// Of the core that runs.
	Vitals() coord.Vitals
	Contact(placement.Server) coord.Contact
	Uncollapsed() (at int64, parts []kv.Partition)
	Audit() error
	Idle() error
	Moves() bool
	Moving(kv.Partition, placement.Server) bool

	// Of the journal's disk, whether a core runs or not.
	Note(db kv.DB, key []byte) rows.Hint
	Changing(db kv.DB, key []byte) bool
	Forgets(db kv.DB, key []byte) bool
	Dirty(placement.Server, kv.Partition) bool
	Applied(placement.Server) uint64
	Apart() int64
	Debts() []string
}

func (r *run) inside() inside { return r.w.Router }

// note is what the journal's disk has of a key.
func (r *run) note(k *Key) rows.Hint { return r.inside().Note(k.DB, k.Name) }
