package control

import (
	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/kv"
)

// Action says how a change is applied to the rows.
type Action uint8

// The actions of a change.
const (
	Read   Action = iota // the document must be read; a zero head means that its version is unknown
	Put                  // the change has the document
	Remove               // the key holds no document of the index
)

// Change is the state of a key at a cut.
type Change struct {
	Key      string
	Head     kv.Head
	Action   Action
	Document *command.Document // for Put
}

// changeBytes is the memory of a Change and its entry in a map, with their spare capacity.
const changeBytes = 192

func (c *Change) size() int64 {
	size := changeBytes + len(c.Key)
	if c.Document != nil {
		size += len(c.Document.Content)
	}
	return int64(size)
}

// backlog holds the newest change of each key.
type backlog struct {
	changes []Change
	places  map[string]int // in changes, by key
	bytes   int64
}

func (b *backlog) has(key string) bool {
	_, known := b.places[key]
	return known
}

func (b *backlog) put(c Change) {
	b.bytes += c.size()
	if at, known := b.places[c.Key]; known {
		b.bytes -= b.changes[at].size()
		b.changes[at] = c
		return
	}
	if b.places == nil {
		b.places = map[string]int{}
	}
	b.places[c.Key] = len(b.changes)
	b.changes = append(b.changes, c)
}

// dropDocuments turns each Put into a Read, and reports whether there was one.
func (b *backlog) dropDocuments() (dropped bool) {
	for _, c := range b.changes {
		if c.Action == Put {
			b.put(Change{Key: c.Key, Head: c.Head, Action: Read})
			dropped = true
		}
	}
	return dropped
}
