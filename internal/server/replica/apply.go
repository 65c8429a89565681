package replica

import (
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/wire"
)

// apply checks a write and adds it to the group that the store will get as one batch.
func (s *Session) apply(f *wire.Frame, out *Answers) error {
	if err := s.database(f.DB); err != nil {
		return err
	}
	h := &f.Head
	switch {
	case h.Kind != kv.Live && (h.Kind != kv.Tombstone || len(f.Value) > 0):
		return broken("a write of kind %d with %d bytes", h.Kind, len(f.Value))
	case h.Version.IsZero():
		return broken("a write without a version")
	case int(h.Length) != len(f.Value):
		return broken("a write of length %d with %d bytes", h.Length, len(f.Value))
	}
	if kv.Checksum(h.Kind, h.Expiry, f.Value) != h.Checksum {
		return s.damaged(f, out)
	}
	s.writes = append(s.writes, Write{DB: f.DB, Head: f.Head, Key: f.Key, Value: f.Value})
	s.asked = append(s.asked, asked{ticket: f.RequestID, relaxed: f.NoSync})
	return nil
}

// damaged answers a write whose record has a wrong checksum. The frame's own checksum was right, so
// the record was damaged before it was sent.
func (s *Session) damaged(f *wire.Frame, out *Answers) error {
	if err := s.applyGroup(out); err != nil {
		return err
	}
	head, lsn := s.r.store.Head(f.DB, f.Key)
	s.reply = wire.Frame{Type: wire.ApplyReply, Code: wire.Failed, NoSync: f.NoSync, RequestID: f.RequestID, Head: head, Sequence: uint64(lsn)}
	s.add(out, 0)
	return nil
}

// applyGroup gives the store all writes gathered so far, as one batch.
func (s *Session) applyGroup(out *Answers) error {
	if len(s.writes) == 0 {
		return nil
	}
	lsn, err := s.applyWrites()
	if err != nil {
		return err
	}
	for i := range s.writes {
		assertOutcome(&s.writes[i], &s.outcomes[i])
	}
	for i, next := 0, 0; i < len(s.writes); i = next {
		next = s.alike(i)
		o := &s.outcomes[i]
		s.reply = wire.Frame{
			Type: wire.ApplyReply, Code: o.Code, NoSync: s.asked[i].relaxed, RequestID: s.asked[i].ticket,
			Head: o.Head, Sequence: uint64(lsn), Count: uint32(next - i - 1),
		}
		wait := lsn
		// A refused write waits for no sync. If it did, the answer to a later read could overtake
		// it.
		if refused(o.Code) {
			wait = 0
		}
		s.add(out, wait)
	}
	s.forgetWrites()
	return nil
}

// alike is where the writes end that one answer confirms: of those from i on, the ones that were
// applied, and that the router has numbered in a row. Those with large values are numbered apart.
func (s *Session) alike(i int) int {
	simple := func(i int) bool {
		return s.outcomes[i].Code == wire.Applied && len(s.writes[i].Value) <= wire.LargeValue
	}
	next := i + 1
	for simple(i) && next < len(s.writes) && simple(next) && s.asked[next] == (asked{s.asked[next-1].ticket + 1, s.asked[i].relaxed}) {
		next++
	}
	return next
}

// fill writes a page of another copy's records, as one batch.
func (s *Session) fill(f *wire.Frame, out *Answers) error {
	if err := partition(f.Partition); err != nil {
		return err
	}
	var e wire.Entry
	code := wire.FillWhole
	for value, rest, has, ok := wire.NextRecord(f.Value, &e); ok; value, rest, has, ok = wire.NextRecord(rest, &e) {
		if has && kv.HashKey(e.DB, e.Key).Partition() == f.Partition && kv.Checksum(e.Head.Kind, e.Head.Expiry, value) == e.Head.Checksum {
			s.writes = append(s.writes, Write{DB: e.DB, Head: e.Head, Key: e.Key, Value: value})
		} else {
			code = wire.FillPart
		}
	}
	written, lsn := uint32(0), s.r.store.LSN()
	if n := len(s.writes); n > 0 {
		var err error
		if lsn, err = s.applyWrites(); err != nil {
			return err
		}
		for i := range s.writes {
			switch o := s.outcomes[i].Code; {
			case o == wire.Applied:
				written += s.writes[i].Head.Length
			case refused(o):
				code = wire.FillPart
			}
		}
		s.forgetWrites()
	}
	s.reply = wire.Frame{Type: wire.FillReply, Code: code, NoSync: f.NoSync, RequestID: f.RequestID, Sequence: uint64(lsn), Count: written}
	s.add(out, lsn)
	return nil
}

// applyWrites gives the store the writes that were gathered, as one batch. What became of them is in
// outcomes.
func (s *Session) applyWrites() (LSN, error) {
	n := len(s.writes)
	for len(s.outcomes) < n {
		s.outcomes = append(s.outcomes, Outcome{})
	}
	lsn, err := s.r.store.Apply(s.writes, s.outcomes[:n])
	if err == nil {
		lsn, err = s.mend(lsn)
	}
	if err != nil {
		return 0, &StoreError{Err: err}
	}
	return lsn, nil
}

// forgetWrites empties the batch.
func (s *Session) forgetWrites() {
	clear(s.writes) // their slices point into the connection's buffer
	s.writes, s.asked = s.writes[:0], s.asked[:0]
}

// refused reports whether the write changed nothing because it could not be carried out.
func refused(o wire.Outcome) bool { return o == wire.Failed || o == wire.NoRoom }

// mend looks after writes of records that the store says it has already. It reads those records,
// and writes the damaged ones again. Otherwise this server would confirm a record that it can't
// read, and others would then drop their copies of it. Such writes are rare, so the reads cost
// little.
func (s *Session) mend(lsn LSN) (LSN, error) {
	for i := range s.writes {
		w, o := &s.writes[i], &s.outcomes[i]
		if o.Code != wire.Equal || len(w.Value) == 0 {
			continue
		}
		_, page, _, status := s.r.store.Read(w.DB, w.Key, s.page[:0])
		if cap(page) <= keepBytes {
			s.page = page
		}
		switch status {
		case wire.StatusOK:
		case wire.StatusRotten:
			again, err := s.r.store.Apply(s.writes[i:i+1], s.outcomes[i:i+1])
			if err != nil {
				return 0, err
			}
			lsn = max(lsn, again)
		default:
			o.Code = wire.Failed
		}
	}
	return lsn, nil
}
