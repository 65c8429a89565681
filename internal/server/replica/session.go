package replica

import (
	"fmt"

	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/wire"
)

// Session is the state of one connection to a router. Begin makes a new one. Before that, the
// previous connection must be closed and its reader must have ended.
//
// The goroutine that reads the connection calls all methods. Only Queue is also used by the
// goroutine that syncs the store. The two share a lock, which internal/server owns.
type Session struct {
	// Queue has the answers that can't be sent yet.
	Queue Queue

	r        *Replica
	epoch    uint64
	admitted bool
	protocol uint16
	synced   bool // as the last heartbeat said
	durable  LSN  // is on disk
	frame    wire.Frame
	reply    wire.Frame
	writes   []Write
	asked    []asked // for each of writes
	outcomes []Outcome
	page     []byte // of heads
	records  []byte // a page with their values
	touched  []Touched
	fetch    Fetch // of the request that is being handled
	late     []*Late
}

// asked has what the answer to a write repeats from the request.
type asked struct {
	ticket  uint64
	relaxed bool
}

// add adds an answer. It is sent when lsn is on disk, or at once if the request is relaxed.
func (s *Session) add(out *Answers, lsn LSN) { out.add(s.wait(lsn), &s.reply) }

// wait is the LSN that the answer must wait for; 0: it need not.
func (s *Session) wait(lsn LSN) LSN {
	if s.reply.NoSync || lsn <= s.durable {
		return 0
	}
	return lsn
}

// Begin starts a new session. The previous one must not be used any more.
func (r *Replica) Begin() *Session {
	r.session = &Session{r: r}
	return r.session
}

// Hello appends the first frame of the session.
func (s *Session) Hello(dst []byte) []byte {
	s.assertCurrent()
	id := &s.r.identity
	_, highest := s.r.store.Totals()
	f := wire.Frame{Type: wire.Hello, Seq: s.Queue.next(), Session: &wire.Session{
		Protocol: wire.OldestProtocol, Later: wire.ProtocolVersion - wire.OldestProtocol,
		Lanes: 1, Number: s.r.cfg.Number, Geometry: id.Geometry,
		Cluster: id.Cluster, Store: id.Store, Journal: id.Journal, JournalSequence: s.r.learned,
		Epoch: id.Epoch, ApplySequence: uint64(s.r.store.LSN()), Highest: highest,
	}}
	for db := range kv.DB(id.Geometry.Databases) {
		if v := s.r.store.Flushed(db); !v.IsZero() {
			f.Session.Flushes = wire.AppendFlush(f.Session.Flushes, db, v)
		}
	}
	f.Session.Layout = s.r.store.Layout()
	return wire.Append(dst, &f)
}

// Welcome handles the router's answer to the Hello, and returns what it says. It adds a Ready to
// out, which is sent when the session is on disk. Errors are *Refused (by this server or the
// router), *ProtocolError, ErrGoodbye or *StoreError.
func (s *Session) Welcome(frame []byte, out *Answers) (wire.Session, error) {
	s.assertCurrent()
	f := &s.frame
	if err := wire.Decode(frame, f); err != nil {
		return wire.Session{}, broken("the answer to the hello: %v", err)
	}
	if err := s.answered(f, out); err != nil {
		return wire.Session{}, err
	}
	welcome := *f.Session
	welcome.Flushes = nil // it points into the frame
	return welcome, nil
}

func (s *Session) answered(f *wire.Frame, out *Answers) error {
	switch f.Type {
	case wire.Welcome:
		if err := s.r.judge(f.Session); err != nil {
			return err
		}
		return s.admit(f.Session, out)
	case wire.Refuse:
		return &Refused{Code: f.Code, Reason: string(f.Value), ByRouter: true}
	case wire.Goodbye:
		return ErrGoodbye
	}
	return broken("a frame of type %d answers the hello", f.Type)
}

// InSync reports whether the server is owed nothing and keeps up, as of the last heartbeat. A router
// of release 0.1.0 does not tell: with it, whoever has a session counts.
func (s *Session) InSync() bool { return s.synced || s.protocol < wire.SyncProtocol }

// AppendRefuse appends a frame that tells the router why this server refuses it.
func (s *Session) AppendRefuse(dst []byte, r *Refused) []byte {
	f := wire.Frame{Type: wire.Refuse, Code: r.Code, Seq: s.Queue.next(), Value: []byte(r.Error())}
	return wire.Append(dst, &f)
}

// AppendGoodbye appends a frame that asks the router to end the session. The router does so once it
// has all the answers that it waits for.
func (s *Session) AppendGoodbye(dst []byte) []byte {
	f := wire.Frame{Type: wire.Goodbye, Seq: s.Queue.next()}
	return wire.Append(dst, &f)
}

// judge decides whether this server may work with the router. It compares what the router says with
// what the volume has stored.
func (r *Replica) judge(w *wire.Session) error {
	id := &r.identity
	refuse := func(code wire.Refusal, format string, args ...any) error {
		return &Refused{Code: code, Reason: fmt.Sprintf(format, args...)}
	}
	if w.Protocol < wire.OldestProtocol || w.Protocol > wire.ProtocolVersion {
		return refuse(wire.WrongProtocol, "it speaks protocol %d, this server %d to %d", w.Protocol, wire.OldestProtocol, wire.ProtocolVersion)
	}
	if !w.Durability.Known() {
		return refuse(wire.WrongProtocol, "it asks for durability %d, which this server does not know", w.Durability)
	}
	if w.Cluster.IsZero() {
		return broken("a welcome without a cluster id")
	}
	if faults := w.Geometry.Validate(); len(faults) > 0 {
		return refuse(wire.WrongGeometry, "its geometry is invalid: %v", faults[0])
	}
	if w.Geometry.Partitions != kv.Partitions || w.Geometry.Hash != ringHash {
		return refuse(wire.WrongGeometry, "it places keys otherwise: %v", w.Geometry)
	}
	if !id.Cluster.IsZero() {
		if id.Cluster != w.Cluster {
			return refuse(wire.WrongCluster, "its cluster is %v, this volume's is %v", w.Cluster, id.Cluster)
		}
		if id.Geometry != w.Geometry {
			return refuse(wire.WrongGeometry, "it has %v; this volume was written with %v", w.Geometry, id.Geometry)
		}
		if w.Epoch < id.Epoch {
			return refuse(wire.StaleEpoch, "its epoch is %d, this server has served epoch %d", w.Epoch, id.Epoch)
		}
	}
	if w.Protocol < wire.PlacesProtocol && uint16(r.cfg.Number) >= w.Geometry.Servers {
		return refuse(wire.WrongNumber, "--number is %d, the cluster's servers are 0 … %d", r.cfg.Number, w.Geometry.Servers-1)
	}
	return nil
}

// admit stores the session on the volume: the identity, the apply sequence and the flush table.
func (s *Session) admit(w *wire.Session, out *Answers) error {
	r := s.r
	if s.admitted {
		return broken("a second welcome")
	}
	id := r.identity
	id.Cluster, id.Geometry, id.Number, id.Epoch = w.Cluster, w.Geometry, r.cfg.Number, w.Epoch
	id.Journal, id.JournalSequence = w.Journal, w.JournalSequence
	if err := r.setIdentity(id); err != nil {
		return err
	}
	r.learned = w.JournalSequence
	lsn, err := r.store.Advance(LSN(w.ApplySequence))
	if err != nil {
		return &StoreError{Err: err}
	}
	for rest := w.Flushes; len(rest) > 0; {
		db, v, tail, ok := wire.NextFlush(rest)
		if !ok || uint16(db) >= w.Geometry.Databases {
			return broken("the flush table of the welcome is malformed")
		}
		if lsn, err = s.flush(db, v); err != nil {
			return err
		}
		rest = tail
	}
	s.epoch, s.admitted, s.protocol = w.Epoch, true, w.Protocol
	s.reply = wire.Frame{Type: wire.Ready, Session: &wire.Session{
		Protocol: w.Protocol, Lanes: 1, Number: r.cfg.Number, Geometry: id.Geometry, Cluster: id.Cluster,
		Store: id.Store, Journal: id.Journal, JournalSequence: id.JournalSequence, Epoch: id.Epoch, ApplySequence: uint64(lsn),
	}}
	if w.Protocol >= wire.PlacesProtocol {
		s.reply.Session.Zone = r.cfg.Zone
	}
	out.add(lsn, &s.reply)
	return nil
}
