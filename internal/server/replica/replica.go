package replica

import (
	"fmt"

	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/placement"
	"github.com/distributedstorage/ds/internal/kv/wire"
)

const (
	// DefaultBatchBytes is how many bytes of answers Handle collects before it stops to have them
	// sent.
	DefaultBatchBytes = 1 << 20
	// maxPage is the longest list of records in a ListReply, in bytes, whatever the request asks
	// for.
	maxPage = 1 << 20
	// rememberEvery is how many heartbeats with news about the journal may come before the news is
	// written to disk. That is 5 s at the default interval. If the server stops before, it only
	// knows less exactly how long the journal was.
	rememberEvery = 25
)

// Config has the settings of a replica.
type Config struct {
	Number     placement.Server
	Zone       string
	BatchBytes int // answers after which Handle stops, in bytes; 0: DefaultBatchBytes
}

// Replica applies the rules of a server to its volume. It has no goroutine, lock, clock or socket.
// Only one goroutine at a time may call it and its sessions.
type Replica struct {
	cfg      Config
	store    Store
	identity Identity
	session  *Session // the current one; earlier ones must not be used any more
	learned  uint64   // highest sequence of the router's journal that a heartbeat has named
	heard    int      // heartbeats with news since the identity was written
	lastGone LSN      // LSN of the latest flush: it may be why a record is absent
	expired  uint64   // expired keys that were removed and not reported yet

	hand       hand         // of the search for victims
	sampled    kv.Partition // the partition whose digest is checked next
	samplePage []byte
}

// New returns the replica of an open volume.
func New(cfg Config, store Store) *Replica {
	if cfg.BatchBytes == 0 {
		cfg.BatchBytes = DefaultBatchBytes
	}
	id := store.Identity()
	return &Replica{cfg: cfg, store: store, identity: id, learned: id.JournalSequence}
}

// Identity is what the volume has stored about itself.
func (r *Replica) Identity() Identity { return r.identity }

// Learned is the highest sequence of the router's journal that this server has heard of.
func (r *Replica) Learned() uint64 { return r.learned }

// Check returns nil if the volume belongs to this server's number. Otherwise it returns a *Refused,
// which says what to do.
func (r *Replica) Check() error {
	if r.identity.Cluster.IsZero() || r.identity.Number == r.cfg.Number {
		return nil
	}
	return &Refused{Code: wire.WrongNumber, Reason: fmt.Sprintf(
		"the volume is that of server %d, --number is %d", r.identity.Number, r.cfg.Number)}
}

// Remember writes to disk what was heard about the router's journal. An error is a *StoreError.
func (r *Replica) Remember() error {
	if r.learned == r.identity.JournalSequence {
		return nil
	}
	id := r.identity
	id.JournalSequence = r.learned
	return r.setIdentity(id)
}

func (r *Replica) setIdentity(id Identity) error {
	if id == r.identity {
		return nil
	}
	if id.Epoch < r.identity.Epoch {
		broke(7, "the epoch would go back from %d to %d", r.identity.Epoch, id.Epoch)
	}
	if err := r.store.SetIdentity(id); err != nil {
		return &StoreError{Err: err}
	}
	r.identity, r.heard = id, 0
	return nil
}
