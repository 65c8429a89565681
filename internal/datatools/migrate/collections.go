package migrate

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"

	"github.com/zeebo/xxh3"

	"github.com/distributedstorage/ds/internal/datatools/dump"
	"github.com/distributedstorage/ds/internal/datatools/staging"
	"github.com/distributedstorage/ds/internal/kv"
)

// This file measures, reads and fingerprints collections, on either side. See also fields.go and streams.go.

// A collection is read with one command unless it exceeds one of these limits.
const (
	sliceMembers = 1000
	sliceBytes   = 1 << 20
)

// A list whose elements move while it is read in slices is read with one command, up to these limits. That
// blocks a Redis for some milliseconds.
const (
	atomicListMembers = 200_000
	atomicListBytes   = 16 << 20
)

// assumedMemberBytes is the estimate for a server that refuses MEMORY USAGE.
const assumedMemberBytes = 1 << 10

// collection is the part of a record that only a collection has.
type collection struct {
	kv.Type
	count   int64
	largest int64 // name or value of a member, in bytes
	large   bool  // it is read in slices, and staged in the store
	// unstable means that it is a list that could not be read, because it is large and its elements kept
	// moving.
	unstable bool
	expiring []expiringField // of a hash, by digest
	members  dump.Members    // nil unless they were kept
	buffer   *staging.Buffer // holds the members if it is large
}

// measureCollections fills in the number of members of each collection, and an estimate of its size.
func (n *node) measureCollections(db int, records []*record) error {
	replies, err := n.doInDB(db, func(p *pipeline) {
		for _, r := range records {
			p.add(dump.LengthCommand(r.Type), r.key).add("MEMORY", "USAGE", r.key)
		}
	})
	for i := 0; i < len(replies); i += 2 {
		r, count, usage := records[i/2], replies[i], replies[i+1]
		if count.isError() && !count.hasCode("WRONGTYPE") {
			return n.refusalError("to read "+r.String(), count)
		}
		if r.count, r.size = count.n, usage.n; usage.kind != ':' {
			r.size = r.count * assumedMemberBytes
		}
		r.large = r.count > sliceMembers || r.size > sliceBytes
	}
	return err
}

// readCollections sets the exact size and the digest of measured collections. With keep it also keeps their
// members.
func (n *node) readCollections(db int, records []*record, keep bool) error {
	var small []*record
	for _, r := range records {
		if !r.large {
			small = append(small, r)
		} else if err := n.readLarge(r, keep); err != nil {
			return err
		}
	}
	replies, err := n.doInDB(db, func(p *pipeline) {
		for _, r := range small {
			p.add(readAllCommand(r)...)
		}
	})
	var hashes []string
	var pages []*reply
	for i := range replies {
		if small[i].Type == kv.TypeHash {
			hashes, pages = append(hashes, small[i].key), append(pages, &replies[i])
		}
	}
	if err == nil {
		err = n.addFieldExpiries(db, hashes, pages)
	}
	for i := 0; i < len(replies) && err == nil; i++ {
		r := small[i]
		members := func(visit func(*dump.Member) error) error { return n.visitMembers(r, replies[i], visit) }
		if r.Type == kv.TypeStream {
			members = n.decodeStream(r, replies[i])
		}
		if err = r.summarize(members); keep {
			r.members = members
		}
	}
	return err
}

func readAllCommand(r *record) []string {
	switch r.Type {
	case kv.TypeList:
		return []string{"LRANGE", r.key, "0", "-1"}
	case kv.TypeHash:
		return []string{"HGETALL", r.key}
	case kv.TypeSet:
		return []string{"SMEMBERS", r.key}
	case kv.TypeStream:
		return []string{"DUMP", r.key}
	}
	return []string{"ZRANGE", r.key, "0", "-1", "WITHSCORES"}
}

var (
	errOtherType = errors.New("the key has changed its type")
	errShifted   = errors.New("the elements of the list have moved")
)

// visitMembers calls visit for the members in a reply, which may be flat or have an array for each. That
// of a hash field may end with its expiry.
func (n *node) visitMembers(r *record, from reply, visit func(*dump.Member) error) (err error) {
	if from.hasCode("WRONGTYPE") {
		return errOtherType
	} else if from.isError() {
		return n.refusalError("to read "+r.String(), from)
	}
	var m dump.Member
	each := dump.WordsPerMember(r.Type)
	for rest := from.items; len(rest) > 0 && err == nil; {
		words := rest[0].items
		if len(words) > 0 {
			rest = rest[1:]
		} else {
			words, rest = rest[:min(each, len(rest))], rest[min(each, len(rest)):]
		}
		if m.Expiry = 0; r.Type == kv.TypeHash && len(words) == 3 {
			if expiry := words[2].number(); expiry > 0 {
				m.Expiry = expiry + n.clockShift
			}
		} else if len(words) != each {
			return fmt.Errorf("%s: %w", n.name, errProtocol)
		}
		switch m.Name = append(m.Name[:0], words[0].text...); r.Type {
		case kv.TypeHash:
			m.Value = append(m.Value[:0], words[1].text...)
		case kv.TypeSortedSet:
			m.Score, err = dump.ParseScore([]byte(words[1].text))
		}
		if err == nil {
			err = visit(&m)
		}
	}
	return err
}

// summarize sets the record's count, sizes and digest from its members. Only a list's digest depends on
// their order. A key that has changed meanwhile is read again, so its state here does not matter.
func (r *record) summarize(members dump.Members) error {
	r.count, r.size, r.largest, r.state.digest = 0, 0, 0, uint64(r.Type)
	r.expiring, r.state.volatile, r.state.firstFieldExpiry = nil, 0, 0
	err := members(func(m *dump.Member) error {
		r.count, r.size = r.count+1, r.size+staging.StoredBytes(r.Type, m)
		r.largest = max(r.largest, int64(len(m.Name)), int64(len(m.Value)))
		if r.Type == kv.TypeList {
			r.state.digest = xxh3.HashSeed(m.Name, r.state.digest)
			return nil
		}
		if r.Type == kv.TypeStream {
			digest, volatile := hashRow(m.Row)
			r.state.digest, r.state.volatile = r.state.digest+digest, r.state.volatile+uint32(volatile)
			for _, word := range m.Row {
				r.largest = max(r.largest, int64(len(word)))
			}
			return nil
		}
		var score [8]byte
		if m.Score != 0 { // the store has no -0
			binary.LittleEndian.PutUint64(score[:], math.Float64bits(m.Score))
		}
		if digest := xxh3.HashSeed(score[:], xxh3.HashSeed(m.Value, xxh3.Hash(m.Name))); m.Expiry == 0 {
			r.state.digest += digest
		} else {
			r.expiring = append(r.expiring, expiringField{digest, m.Expiry})
		}
		return nil
	})
	r.summarizeExpiring()
	switch {
	case errors.Is(err, errOtherType):
		r.kind, err = unknownKind, nil
	case err == nil && r.count == 0:
		r.kind = ""
	}
	return err
}

// readLarge reads a collection in slices. With keep, the members go through a buffer, which also removes
// those that a scan has returned twice.
func (n *node) readLarge(r *record, keep bool) error {
	count, size := r.count, r.size
	slice := int(min(sliceMembers, max(1, sliceBytes*count/max(1, size))))
	consume := func(members dump.Members) error {
		if !keep {
			return r.summarize(members)
		}
		r.release()
		r.buffer = staging.NewBuffer(r.Type)
		r.members = r.buffer.Members
		if err := members(r.buffer.Add); err != nil {
			return r.summarize(func(func(*dump.Member) error) error { return err })
		}
		return r.summarize(r.members)
	}
	err := consume(func(visit func(*dump.Member) error) error { return n.readSlices(r, slice, visit) })
	if !errors.Is(err, errShifted) {
		return err
	}
	if count > atomicListMembers || size > atomicListBytes {
		r.unstable, r.size = true, size
		return nil
	}
	whole, err := n.doOne(r.db, readAllCommand(r)...)
	if err != nil {
		return err
	}
	return consume(func(visit func(*dump.Member) error) error { return n.visitMembers(r, whole, visit) })
}

// release frees the disk space of the record's members.
func (r *record) release() {
	if r.buffer != nil {
		r.buffer.Close()
	}
}

// doOne runs a command in a database.
func (n *node) doOne(db int, words ...string) (reply, error) {
	replies, err := n.doInDB(db, func(p *pipeline) { p.add(words...) })
	if err != nil {
		return reply{}, err
	}
	return replies[0], nil
}

// readSlices reads from a snapshot if the server offers one. Otherwise it visits at least the members that
// the collection has throughout.
func (n *node) readSlices(r *record, slice int, visit func(*dump.Member) error) error {
	if r.Type == kv.TypeStream {
		return n.readStream(r, slice, visit)
	}
	if taken, err := n.doOne(r.db, "DS", "SNAPSHOT", "TAKE", r.key); err != nil || taken.isNull() {
		return err
	} else if len(taken.items) >= 3 {
		return n.readSnapshot(r, taken, visit)
	}
	if r.Type == kv.TypeList {
		return n.readListSlices(r, slice, visit)
	}
	scan := map[kv.Type]string{kv.TypeHash: "HSCAN", kv.TypeSet: "SSCAN", kv.TypeSortedSet: "ZSCAN"}[r.Type]
	for cursor := "0"; ; {
		page, err := n.doOne(r.db, scan, r.key, cursor, "COUNT", strconv.Itoa(slice))
		if err != nil {
			return err
		} else if page.hasCode("WRONGTYPE") {
			return errOtherType
		} else if len(page.items) != 2 {
			return n.refusalError("to read "+r.String(), page)
		}
		if r.Type == kv.TypeHash {
			if err := n.addFieldExpiries(r.db, []string{r.key}, []*reply{&page.items[1]}); err != nil {
				return err
			}
		}
		if cursor, err = page.items[0].text, n.visitMembers(r, page.items[1], visit); err != nil || cursor == "0" {
			return err
		}
	}
}

func (n *node) readSnapshot(r *record, taken reply, visit func(*dump.Member) error) (err error) {
	id := strconv.FormatInt(taken.items[0].n, 10)
	defer func() { _, _ = n.doOne(r.db, "DS", "SNAPSHOT", "DROP", id) }() // it also ends with the connection
	triples := taken.items[1].text == expiringHashKind && r.Type == kv.TypeHash
	if taken.items[1].text != r.kind && !triples {
		return errOtherType
	}
	for from := int64(0); from < taken.items[2].n && err == nil; {
		var page reply
		if page, err = n.doOne(r.db, "DS", "SNAPSHOT", "READ", id, strconv.FormatInt(from, 10), strconv.Itoa(sliceMembers)); err != nil {
			return err
		} else if len(page.items) == 0 {
			return transientError{n.refusalError("to read "+r.String(), page)}
		}
		if triples {
			var grouped []reply
			for triple := range slices.Chunk(page.items, 3) {
				grouped = append(grouped, reply{items: triple})
			}
			page.items = grouped
		}
		err = n.visitMembers(r, page, func(m *dump.Member) error { from++; return visit(m) })
	}
	return err
}

// readListSlices returns errShifted if elements are added or removed before the position that it has reached.
// To notice that, each slice begins with the last element of the previous one.
func (n *node) readListSlices(r *record, slice int, visit func(*dump.Member) error) error {
	var last string
	for from := 0; ; from += slice {
		page, err := n.doOne(r.db, "LRANGE", r.key, strconv.Itoa(max(0, from-1)), strconv.Itoa(from+slice-1))
		if err != nil {
			return err
		}
		if from > 0 && !page.isError() {
			if len(page.items) == 0 || page.items[0].text != last {
				return errShifted
			}
			page.items = page.items[1:]
		}
		if err := n.visitMembers(r, page, visit); err != nil || len(page.items) < slice {
			return err
		}
		last = page.items[slice-1].text
	}
}
