package replica

import (
	"bytes"
	"slices"

	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/wire"
)

// read answers with a record. The answer waits until the record is on disk, unless the request is
// relaxed. If there is no record, a flush may have removed it, so the answer waits for the latest
// flush.
func (s *Session) read(f *wire.Frame, out *Answers) error {
	if err := s.database(f.DB); err != nil {
		return err
	}
	s.reply = wire.Frame{Type: wire.ReadReply, NoSync: f.NoSync, RequestID: f.RequestID}
	head, lsn, used := s.r.store.Use(f.DB, f.Key, f.Uses)
	s.reply.Used = used
	large := head.Length > wire.LargeValue
	switch {
	case f.Code == wire.ReadFull && large:
		s.readLarge(f, out)
		return nil
	case f.Code == wire.ReadFull, f.Code == wire.ReadSmall && !large:
		s.readFull(f, out)
		return nil
	}
	s.reply.Head = head
	if !head.Exists() {
		s.reply.Code, lsn = wire.StatusNone, max(lsn, s.r.lastGone)
	}
	s.add(out, lsn)
	return nil
}

// readFull lets the store read the value straight into the answer, behind the encoded head.
func (s *Session) readFull(f *wire.Frame, out *Answers) {
	start := len(out.buf)
	out.buf = wire.AppendUnsealed(out.buf, &s.reply)
	fixed := len(out.buf)
	head, buf, lsn, status := s.r.store.ReadNow(f.DB, f.Key, out.buf, &s.fetch)
	if status == StatusLater {
		out.buf = buf[:start]
		s.later(f)
		return
	}
	if status != wire.StatusOK {
		buf = buf[:fixed]
	}
	if status == wire.StatusNone {
		lsn = max(lsn, s.r.lastGone)
	}
	wire.SetReadReply(buf[start:], status, head)
	out.buf = buf
	out.close(s.wait(lsn))
}

// readLarge reads the value into memory of its own, which the answer keeps.
func (s *Session) readLarge(f *wire.Frame, out *Answers) {
	head, value, lsn, status := s.r.store.ReadNow(f.DB, f.Key, nil, &s.fetch)
	if status == StatusLater {
		s.later(f)
		return
	}
	s.reply.Code, s.reply.Head = status, head
	if status == wire.StatusOK {
		out.addLarge(s.wait(lsn), &s.reply, value)
	} else {
		s.add(out, lsn)
	}
}

// list answers with a page of a partition's records.
func (s *Session) list(f *wire.Frame, out *Answers) error {
	if err := partition(f.Partition); err != nil {
		return err
	}
	if f.Code == wire.ListRecords {
		s.listRecords(f, out)
		return nil
	}
	limit := int(min(max(f.Limit, 1), maxPage))
	page, more, lsn := s.r.store.Scan(f.Partition, kv.Cursor{DB: f.DB, Hash: f.Hash, Key: f.Key}, s.page[:0], limit)
	if cap(page) <= keepBytes {
		s.page = page
	}
	if f.Code == wire.ListDB {
		if cut := databaseEnd(page, f.DB); cut < len(page) {
			page, more = page[:cut], false
		}
	}
	s.reply = wire.Frame{
		Type: wire.ListReply, NoSync: f.NoSync, RequestID: f.RequestID, Partition: f.Partition, More: more, Value: page,
	}
	s.add(out, lsn)
	return nil
}

// headsBytes is how much listRecords lists before it reads the values, in bytes.
const headsBytes = 4 << 10

// missingMost is how many values a page of records waits for. That takes less than a deadline, even from
// a slow disk.
const missingMost = 256

// listRecords answers with a page of records and their values. It leaves out values that need
// chunks, and those that can't be read. If some have to come from the disk, it waits for those first,
// and then ends where the next one is missing.
func (s *Session) listRecords(f *wire.Frame, out *Answers) {
	at := kv.Cursor{DB: f.DB, Hash: f.Hash, Key: bytes.Clone(f.Key)}
	limit, page, more := int(min(max(f.Limit, 1), maxPage)), s.records[:0], true
	missing, whole := missingMost, 0
	if s.fetch.Ran() {
		missing = 1
	}
	var lsn LSN
	for more && len(page) < limit && s.fetch.missing < missing {
		s.page, more, lsn = s.r.store.Scan(f.Partition, at, s.page[:0], headsBytes)
		s.touchRecords()
		var e wire.Entry
		for rest, ok := wire.NextEntry(s.page, &e); ok; rest, ok = wire.NextEntry(rest, &e) {
			if len(page) >= limit || s.fetch.missing >= missing {
				more = true
				break
			}
			at.Pass(e.DB, kv.HashKey(e.DB, e.Key), e.Key)
			if page = s.appendRecord(page, &e); s.fetch.missing == 0 {
				whole = len(page)
			}
		}
	}
	if cap(page) <= keepBytes {
		s.records = page
	}
	if s.fetch.missing > 0 {
		if missing > 1 || whole == 0 {
			s.later(f)
			return
		}
		page, more = page[:whole], true
	}
	s.reply = wire.Frame{
		Type: wire.ListReply, NoSync: f.NoSync, RequestID: f.RequestID, Partition: f.Partition, More: more, Value: page,
	}
	s.add(out, lsn)
}

// touchRecords tells the store that the values of the records in the page will be read.
func (s *Session) touchRecords() {
	s.touched = s.touched[:0]
	var e wire.Entry
	for rest, ok := wire.NextEntry(s.page, &e); ok; rest, ok = wire.NextEntry(rest, &e) {
		s.touched = append(s.touched, Touched{DB: e.DB, Hash: kv.HashKey(e.DB, e.Key), Value: true})
	}
	s.r.store.Touch(s.touched)
}

func (s *Session) appendRecord(page []byte, e *wire.Entry) []byte {
	page = wire.AppendRecord(page, e)
	if e.Head.Kind != kv.Live {
		return page
	}
	value := len(page)
	if e.Head.Length > wire.LargeValue {
		return wire.OmitValue(page, value)
	}
	_, page, _, status := s.r.store.ReadNow(e.DB, e.Key, page, &s.fetch)
	if status != wire.StatusOK {
		return wire.OmitValue(page, value)
	}
	return page
}

// databaseEnd is where the records of the database end in a page that begins with them.
func databaseEnd(page []byte, db kv.DB) int {
	var e wire.Entry
	for rest := page; len(rest) > 0; {
		tail, ok := wire.NextEntry(rest, &e)
		if !ok {
			panic("replica: the store wrote a malformed listing")
		}
		if e.DB != db {
			return len(page) - len(rest)
		}
		rest = tail
	}
	return len(page)
}

// digest answers with the digests of a range of partitions.
func (s *Session) digest(f *wire.Frame, out *Answers) error {
	first := int(f.Partition)
	if uint64(first)+uint64(f.Count) > kv.Partitions {
		return broken("digests of %d partitions from %d", f.Count, first)
	}
	if f.Count == kv.Partitions {
		s.r.sample()
	}
	s.page = slices.Grow(s.page[:0], int(f.Count)*wire.DigestSize)
	for p := f.Partition; int(p) < first+int(f.Count); p++ {
		d := s.r.store.Digest(p)
		s.page = wire.AppendDigest(s.page, &wire.PartitionDigest{Partition: p, Sum: d.Sum, Records: d.Records, Live: d.Live, Soonest: s.r.store.Soonest(p)})
	}
	s.reply = wire.Frame{Type: wire.DigestReply, NoSync: f.NoSync, RequestID: f.RequestID, Value: s.page}
	s.add(out, s.r.store.LSN())
	return nil
}

// forget removes records that are no longer needed. There is no answer: if the request is lost, the
// router will send another one. All live records that it removes had expired, or the partition has
// left this server (kv.Everything).
func (s *Session) forget(f *wire.Frame) error {
	if err := partition(f.Partition); err != nil {
		return err
	}
	before, _ := s.r.store.Totals()
	if _, err := s.r.store.Forget(f.Partition, f.GCHorizon); err != nil {
		return &StoreError{Err: err}
	}
	if after, _ := s.r.store.Totals(); f.Code == wire.ForgetCounting {
		s.r.expired += before - after
	}
	return nil
}

// flushDB removes all records of a database up to a version.
func (s *Session) flushDB(f *wire.Frame, out *Answers) error {
	if uint16(f.DB) >= s.r.identity.Geometry.Databases || f.Version.IsZero() {
		return broken("a flush of database %d at version %v", f.DB, f.Version)
	}
	lsn, err := s.flush(f.DB, f.Version)
	if err != nil {
		return err
	}
	s.reply = wire.Frame{Type: wire.FlushReply, RequestID: f.RequestID, DB: f.DB, Version: f.Version}
	out.add(lsn, &s.reply)
	return nil
}

func (s *Session) flush(db kv.DB, v kv.Version) (LSN, error) {
	lsn, err := s.r.store.Flush(db, v)
	if err != nil {
		return 0, &StoreError{Err: err}
	}
	s.r.lastGone = max(s.r.lastGone, lsn)
	return lsn, nil
}
