package replica

import (
	"math"
	"math/bits"

	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/placement"
	"github.com/distributedstorage/ds/internal/kv/wire"
)

const ringHash = placement.HashXXH3

// Handle carries out requests in their order and adds the answers to out. durable is what the
// latest Sync returned.
//
// It stops early when out has reached Config.BatchBytes. Then only the first n frames are done.
// Send the answers, and pass the other frames again.
//
// After an error the session has ended. With *ProtocolError and ErrGoodbye, the answers in out can
// still be sent. After *StoreError the store must be opened anew.
func (s *Session) Handle(frames [][]byte, durable LSN, out *Answers) (n int, err error) {
	s.assertCurrent()
	s.durable = max(s.durable, durable)
	if !s.admitted {
		panic("replica: requests before the welcome")
	}
	for n < len(frames) && err == nil && out.Bytes() < s.r.cfg.BatchBytes {
		if n%touchAhead == 0 {
			s.touch(frames[n:min(n+touchAhead, len(frames))])
		}
		err = s.request(frames[n], durable, out)
		n++
	}
	if applied := s.applyGroup(out); applied != nil {
		return n, applied
	}
	return n, err
}

// touchAhead is for how many requests the store reads its memory at a time.
const touchAhead = 64

// touch tells the store which keys these requests will read. It sees to writes by itself.
func (s *Session) touch(frames [][]byte) {
	if len(frames) == 1 {
		return // it would only do the same twice
	}
	s.touched = s.touched[:0]
	for _, frame := range frames {
		if db, key, value, ok := wire.Asks(frame); ok {
			s.touched = append(s.touched, Touched{DB: db, Hash: kv.HashKey(db, key), Value: value})
		}
	}
	s.r.store.Touch(s.touched)
}

func (s *Session) request(frame []byte, durable LSN, out *Answers) error {
	f := &s.frame
	if err := wire.Decode(frame, f); err != nil {
		return broken("%v", err)
	}
	if f.Type == wire.Apply {
		return s.apply(f, out)
	}
	// Requests after the writes must see them.
	if err := s.applyGroup(out); err != nil {
		return err
	}
	switch f.Type {
	case wire.Read:
		return s.read(f, out)
	case wire.Heartbeat:
		return s.heartbeat(f, durable, out)
	case wire.List:
		return s.list(f, out)
	case wire.Verify:
		f.Sequence = uint64(s.r.store.LSN())
		return s.verify(f, out)
	case wire.Fill:
		return s.fill(f, out)
	case wire.Digest:
		return s.digest(f, out)
	case wire.Flush:
		return s.flushDB(f, out)
	case wire.Probe:
		return s.probe(f, out)
	case wire.Forget:
		return s.forget(f)
	case wire.Layout:
		return s.layout(f, out)
	case wire.Victims:
		return s.victims(f, out)
	case wire.Goodbye:
		return ErrGoodbye
	}
	return broken("a frame of type %d during the session", f.Type)
}

// heartbeat answers with how much the server holds and has room for. The answer waits for no sync:
// it shows that the server is alive.
func (s *Session) heartbeat(f *wire.Frame, durable LSN, out *Answers) error {
	s.synced = f.Code == wire.Synced
	room, expired := s.r.store.Room(), uint32(min(s.r.expired, math.MaxUint32))
	s.r.expired -= uint64(expired)
	s.reply = wire.Frame{
		Type: wire.HeartbeatReply, Code: uint8(room.For), RequestID: f.RequestID, Memory: room.Memory, Disk: room.Disk,
		Count: expired, Sequence: uint64(durable),
	}
	if s.protocol >= wire.PlacesProtocol {
		s.reply.Value = wire.AppendCensus(nil, &wire.Census{Space: room.Space, Partitions: named(f.Value)})
	}
	for _, k := range s.r.store.Keyspace(f.Value) {
		s.reply.Value = wire.AppendKeyspace(s.reply.Value, &k)
	}
	out.add(0, &s.reply)
	if f.Sequence <= s.r.learned {
		return nil
	}
	s.r.learned = f.Sequence
	if s.r.heard++; s.r.heard < rememberEvery {
		return nil
	}
	return s.r.Remember()
}

// named is how many partitions a heartbeat names.
func named(set []byte) (n uint16) {
	if len(set) == 0 {
		return wire.Unnamed
	}
	for _, b := range set {
		n += uint16(bits.OnesCount8(b))
	}
	return n
}

// probe shows that the disk can be written. It raises the apply sequence, changes nothing else, and
// is answered after a sync.
func (s *Session) probe(f *wire.Frame, out *Answers) error {
	lsn, err := s.r.store.Advance(s.r.store.LSN() + 1)
	if err != nil {
		return &StoreError{Err: err}
	}
	s.reply = wire.Frame{Type: wire.ProbeReply, RequestID: f.RequestID, Sequence: uint64(lsn)}
	out.add(lsn, &s.reply)
	return nil
}

// layout remembers where the router's copies are.
func (s *Session) layout(f *wire.Frame, out *Answers) error {
	lsn, err := s.r.store.SetLayout(f.Value)
	if err != nil {
		return &StoreError{Err: err}
	}
	s.reply = wire.Frame{Type: wire.LayoutReply, RequestID: f.RequestID}
	out.add(lsn, &s.reply)
	return nil
}

// The router alone knows which server has which partition. So a server checks only that there is such a
// database, or partition.

func (s *Session) database(db kv.DB) error {
	if uint16(db) >= s.r.identity.Geometry.Databases {
		return broken("database %d of %d", db, s.r.identity.Geometry.Databases)
	}
	return nil
}

func partition(p kv.Partition) error {
	if p >= kv.Partitions {
		return broken("partition %d of %d", p, kv.Partitions)
	}
	return nil
}
