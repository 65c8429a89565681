package indexerlink

import (
	"encoding/binary"
	"errors"
	"slices"
	"time"
)

// The replies for an index that does not exist. Clients match these texts.
const (
	UnknownIndex      = "Unknown index name" // to FT.INFO and FT.DROPINDEX
	NoSuchIndexSuffix = ": no such index"    // to FT.SEARCH, FT.AGGREGATE and FT.HYBRID, after the name
)

// StatusInterval is the longest time between two reports of an indexer that works.
const StatusInterval = time.Second

// QueryTimeout is the longest time that the indexer spends on one search.
const QueryTimeout = 10 * time.Second

// Request is a command of a client.
type Request struct {
	Resp3 bool
	// Patterns are the glob patterns of the keys that the user may read, or for a command that writes, read and write.
	Patterns []string
	// Args begins with the command's name in lower case. The router has checked the arity. For FT.AGGREGATE and
	// the subcommands of FT.CURSOR, the name of the user comes next, because a cursor belongs to it. For FT.HYBRID,
	// the default dialect does.
	Args []string
}

// IndexState says whether an index answers.
type IndexState string

// The states of an index.
const (
	Building   IndexState = "building"   // it is loaded, built, or compared with the store
	Ready      IndexState = "ready"      // it answers
	OverLimit  IndexState = "over_limit" // its rows were freed to stay within the memory limit
	Incomplete IndexState = "incomplete" // a document is damaged or too large; LastKey names it
	Invalid    IndexState = "invalid"    // its stored definition can't be parsed; LastCause says why
)

// IndexStatus describes one index.
type IndexStatus struct {
	Name      string     `json:"name"`
	State     IndexState `json:"state"`
	Progress  float64    `json:"progress"` // from 0 to 1, while it is Building
	Documents int64      `json:"documents"`
	Bytes     int64      `json:"bytes"`
	Failures  int64      `json:"failures"` // documents that could not be indexed
	LastKey   string     `json:"last_key,omitempty"`
	LastCause string     `json:"last_cause,omitempty"`
}

// Status is the indexer's report about itself.
type Status struct {
	// Known reports whether the indexer has read the definitions. Until then, an empty Indexes means nothing.
	Known   bool          `json:"known"`
	Indexes []IndexStatus `json:"indexes"` // sorted by name, without dropped ones
	Memory  int64         `json:"memory"`  // bytes that the process uses
	// FileBytes is the size of the file for values outside the heap. Memory does not include its cached pages.
	FileBytes int64 `json:"file_bytes,omitempty"`
	// Room is the sum of the indexes' Bytes above which the indexer frees one.
	Room int64 `json:"room"`
	// StoreError is why the indexer can't follow the store. It is empty while it can.
	StoreError string `json:"store_error,omitempty"`
}

var errMalformed = errors.New("the link to the indexer has a malformed frame")

// usualHeaderBytes is enough for the part of most requests that precedes the arguments.
const usualHeaderBytes = 64

// AppendRequest appends the encoding of a request. The command's name is separate from its arguments, because
// the client may have sent it under another one.
func AppendRequest(b []byte, resp3 bool, patterns []string, name string, args [][]byte) []byte {
	protocol := byte(2)
	if resp3 {
		protocol = 3
	}
	size := usualHeaderBytes
	for _, arg := range args {
		size += binary.MaxVarintLen32 + len(arg)
	}
	b = append(slices.Grow(b, size), protocol)
	b = binary.AppendUvarint(b, uint64(len(patterns)))
	for _, pattern := range patterns {
		b = appendWord(b, pattern)
	}
	b = appendWord(b, name)
	for _, arg := range args {
		b = appendWord(b, arg)
	}
	return b
}

func appendWord[T string | []byte](b []byte, word T) []byte {
	b = binary.AppendUvarint(b, uint64(len(word)))
	return append(b, word...)
}

// ParseRequest decodes the result of AppendRequest.
func ParseRequest(b []byte) (Request, error) {
	if len(b) == 0 {
		return Request{}, errMalformed
	}
	d := decoder{rest: b[1:]}
	patterns := d.readNumber()
	var words []string
	for len(d.rest) > 0 && !d.failed {
		words = append(words, d.readWord())
	}
	if d.failed || patterns >= uint64(len(words)) {
		return Request{}, errMalformed
	}
	return Request{Resp3: b[0] == 3, Patterns: words[:patterns:patterns], Args: words[patterns:]}, nil
}

type decoder struct {
	rest   []byte
	failed bool
}

func (d *decoder) readNumber() uint64 {
	value, n := binary.Uvarint(d.rest)
	if n <= 0 {
		d.failed = true
		return 0
	}
	d.rest = d.rest[n:]
	return value
}

func (d *decoder) readWord() string {
	size := d.readNumber()
	if size > uint64(len(d.rest)) {
		d.failed = true
		return ""
	}
	word := string(d.rest[:size])
	d.rest = d.rest[size:]
	return word
}
