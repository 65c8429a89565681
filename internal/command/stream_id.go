package command

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"math"
	"strconv"

	"github.com/distributedstorage/ds/internal/command/spec"
)

// streamID identifies an entry of a stream: Unix milliseconds and a sequence number.
type streamID struct{ ms, seq uint64 }

var maxStreamID = streamID{math.MaxUint64, math.MaxUint64}

const errStreamID = "ERR Invalid stream ID specified as stream command argument"

func (id streamID) compare(other streamID) int {
	return cmp.Or(cmp.Compare(id.ms, other.ms), cmp.Compare(id.seq, other.seq))
}

func (id streamID) before(other streamID) bool { return id.compare(other) < 0 }

func (id streamID) isZero() bool { return id == streamID{} }

func laterID(a, b streamID) streamID {
	if a.before(b) {
		return b
	}
	return a
}

// next returns the following ID. ok is false if there is none.
func (id streamID) next() (next streamID, ok bool) {
	if id.seq == math.MaxUint64 {
		return streamID{id.ms + 1, 0}, id != maxStreamID
	}
	return streamID{id.ms, id.seq + 1}, true
}

// previous returns the preceding ID. ok is false if there is none.
func (id streamID) previous() (previous streamID, ok bool) {
	if id.seq == 0 {
		return streamID{id.ms - 1, math.MaxUint64}, !id.isZero()
	}
	return streamID{id.ms, id.seq - 1}, true
}

// text returns the ID as clients write it.
func (id streamID) text() []byte {
	return strconv.AppendUint(append(strconv.AppendUint(make([]byte, 0, 24), id.ms, 10), '-'), id.seq, 10)
}

func (id streamID) reply() Reply { return Reply{Kind: Bulk, Bytes: id.text()} }

// streamIDSize is the length of an encoded ID.
const streamIDSize = 16

// key returns a new slice with the prefix and the ID, encoded so that keys sort as IDs do.
func (id streamID) key(prefix []byte) []byte {
	key := append(make([]byte, 0, len(prefix)+streamIDSize), prefix...)
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(key, id.ms), id.seq)
}

// idOfKey returns the ID at the end of a key, or 0-0 if the key is too short for one.
func idOfKey(key []byte) streamID {
	if len(key) < streamIDSize {
		return streamID{}
	}
	key = key[len(key)-streamIDSize:]
	return streamID{binary.BigEndian.Uint64(key), binary.BigEndian.Uint64(key[8:])}
}

// maxIDText is the length of the longest ID that Redis parses.
const maxIDText = 127

// parseStreamID parses "ms-seq", or "ms" with a default for the sequence number.
func parseStreamID(text []byte, defaultSeq uint64) (id streamID, ok bool) {
	ms, seq, hasSeq := bytes.Cut(spec.CString(text), []byte("-"))
	if id.ms, ok = parseIDPart(ms); !ok || len(text) > maxIDText {
		return id, false
	}
	if id.seq = defaultSeq; hasSeq {
		id.seq, ok = parseIDPart(seq)
	}
	return id, ok
}

// parseIDPart parses a number as strtoull does.
func parseIDPart(text []byte) (uint64, bool) {
	digits := bytes.TrimPrefix(bytes.TrimLeft(text, " \t\n\v\f\r"), []byte("+"))
	n, ok := spec.ParseDigits(digits)
	return n, ok && len(digits) > 0
}

// parseStreamIDs parses a list of IDs, and reports whether all are valid. Otherwise it returns those before
// the first invalid one.
func parseStreamIDs(texts [][]byte) (ids []streamID, ok bool) {
	for _, text := range texts {
		id, ok := parseStreamID(text, 0)
		if !ok {
			return ids, false
		}
		ids = append(ids, id)
	}
	return ids, true
}

// parseIDOrEdge is like parseStreamID, but also accepts "-" and "+".
func parseIDOrEdge(text []byte, defaultSeq uint64) (streamID, bool) {
	switch {
	case EqualFold(text, "-"):
		return streamID{}, true
	case EqualFold(text, "+"):
		return maxStreamID, true
	}
	return parseStreamID(text, defaultSeq)
}

// parseFirstID parses the start of an interval, which "(" excludes. failure is an error reply, or "".
func parseFirstID(text []byte) (id streamID, failure string) {
	return parseIDBound(text, 0, streamID.next, "ERR invalid start ID for the interval")
}

// parseIDInterval parses both ends of an interval. The results are inclusive.
func parseIDInterval(start, end []byte) (first, last streamID, failure string) {
	if first, failure = parseFirstID(start); failure == "" {
		last, failure = parseIDBound(end, math.MaxUint64, streamID.previous, "ERR invalid end ID for the interval")
	}
	return first, last, failure
}

func parseIDBound(text []byte, defaultSeq uint64, inward func(streamID) (streamID, bool), atEdge string) (streamID, string) {
	text, exclusive := bytes.CutPrefix(text, []byte("("))
	parse := parseIDOrEdge
	if exclusive {
		parse = parseStreamID
	}
	id, ok := parse(text, defaultSeq)
	if !ok {
		return id, errStreamID
	}
	if exclusive {
		if id, ok = inward(id); !ok {
			return id, atEdge
		}
	}
	return id, ""
}
