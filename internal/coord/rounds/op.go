package rounds

import (
	"github.com/distributedstorage/ds/internal/coord/copies"
	"github.com/distributedstorage/ds/internal/coord/peers"
	"github.com/distributedstorage/ds/internal/coord/reqtable"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/fault"
	"github.com/distributedstorage/ds/internal/kv/placement"
	"github.com/distributedstorage/ds/internal/kv/wire"
)

// Kind is what an operation is for.
type Kind uint8

// The kinds.
const (
	KindNone   Kind = iota // a free place
	KindRound              // run the commands that wait for a key
	KindLocked             // hold a key for a step over several keys
	KindTxn                // the step that holds those keys, such as MSET or a transaction
	KindRepair             // make the copies of a key equal; no client waits
)

// Phase is what an operation waits for.
type Phase uint8

const (
	phaseIdle     Phase = iota
	PhaseRead           // what copies have of the key
	PhaseFetch          // the whole record, from one copy
	PhaseMemory         // room for a large value
	PhaseRow            // the value of a noted record, from the journal
	PhaseSettle         // copies that are to confirm the record
	PhaseHintSync       // the journal's sync of a note; only then the record is sent
	PhaseJournal        // the journal's sync of what the answer rests on
	PhaseLocked         // the other keys of its step
)

// OpID is the number of an operation's place in the Slab. The next operation there has it too.
type OpID int32

// noOp is the OpID of no operation.
const noOp OpID = -1

// Op is work on the copies of one key. Its buffers stay with the place and are reused.
type Op struct {
	ID  OpID
	Gen uint32 // rises when answers under way no longer matter: they carry the old number
	copies.Write

	Pending  Queue // requests for the next round: see key_queue.go
	NextCell int32 // 1 + ID of the next operation in the same place of Cells; 0: none

	Round

	ReadValue []byte // the value that was read
	MadeValue []byte // the value that commands have made

	Responses copies.Responses // what the copies have answered
}

// Round is what an operation knows and does from its reading to its answer.
type Round struct {
	Kind   Kind
	Phase  Phase
	Fault  fault.Kind // what its requests are answered; OK: their own replies
	Served Queue      // the requests that are answered at its end

	Waiting reqtable.Copies // asked in this phase, and not answered yet
	Retries uint8           // how often it has begun again

	Found kv.Head      // the newest record that copies or the journal have
	Basis copies.Basis // why it is known to be that

	Charged int64 // its part of LargeMemory, in bytes
	Txn     *Txn  // of KindTxn and KindLocked
	Place   int32 // of KindLocked: its key in Together.Keys
}

// Read reports whether the copies were asked what they have.
func (o *Op) Read() bool { return o.Responses.Of != 0 }

// answered is the record that o's requests were answered with.
func (o *Op) answered() *kv.Head {
	if o.New {
		return &o.Head
	}
	return &o.Found
}

// call is how a copy's answer finds its way back to o.
func (o *Op) call(copy int) peers.Call {
	return peers.Call{From: peers.ByRound.Number(int32(o.ID)), Gen: o.Gen, Copy: uint8(copy)}
}

// Reset makes o ready for its next round. Gen rises, so that late answers are ignored.
func (o *Op) Reset() {
	o.Gen++
	o.Round, o.Record = Round{}, copies.Record{}
	if o.Responses.Of != 0 {
		o.Responses = copies.Responses{}
	}
	o.ReadValue, o.MadeValue = kept(o.ReadValue), kept(o.MadeValue)
}

// Slab has all operations.
type Slab struct{ Pool[Op] }

// Get returns the operation in a place.
func (s *Slab) Get(id OpID) *Op { return s.Pool.Get(int32(id)) }

// Alloc returns an operation in a free place. The caller sets Kind and what it is about.
func (s *Slab) Alloc() *Op {
	id, o := s.Take()
	o.ID = OpID(id)
	return o
}

// Release ends an operation and frees its place.
func (s *Slab) Release(o *Op) {
	o.Reset()
	o.Key = kept(o.Key)
	s.Put(int32(o.ID))
}

// assertRefusal checks the part of invariant 10 that is about clients.
func (o *Op) assertRefusal() {
	if o.MaybeSent && o.Fault != fault.OK && o.Fault != fault.Unknown {
		step.InvariantViolated(10, "%s after a write frame has left", o.Fault.Prefix())
	}
}

// NoneLive reports whether none of the copies has a live record.
func NoneLive(heads *[placement.MaxCopies]kv.Head, copies reqtable.Copies) bool {
	for i := range heads {
		if copies.Has(i) && heads[i].Kind == kv.Live {
			return false
		}
	}
	return true
}

// asks returns the operation that still waits for a call, or nil.
func (c *Rounds) asks(t *peers.Call) *Op {
	if o := c.Work.Ops.Get(OpID(t.From.Number())); o.Gen == t.Gen {
		return o
	}
	return nil
}

// Answered implements peers.Caller.
func (c *Rounds) Answered(t *peers.Call, s *peers.Server, f *wire.Frame) {
	o := c.asks(t)
	switch {
	case o == nil:
	case f.Type == wire.ReadReply:
		c.readReply(o, int(t.Copy), s, f)
	case f.Type == wire.ApplyReply:
		if f.Code == wire.Applied {
			f.Head = o.Head // it may be the answer to several writes, and have the head of the first
		}
		c.applyReply(o, int(t.Copy), s, f)
	}
}
