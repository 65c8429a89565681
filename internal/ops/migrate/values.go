package migrate

import (
	"fmt"
	"strconv"

	"github.com/zeebo/xxh3"
)

// This file holds everything that depends on the type of a value: how to measure, read, fingerprint and
// write one. The store has only strings, so keys of other types are skipped.

// record is a key of the source as it was read.
type record struct {
	db    int
	key   string
	kind  string // as TYPE names it; empty if the key does not exist
	size  int64  // of the value in bytes; 0 for an unsupported type
	value string
	// state is the desired state in the store. It is absent if the key does not exist or is skipped.
	state   fingerprint
	leftOut string // the reason, if the store can't hold the key
}

func (r *record) String() string { return fmt.Sprintf("%.80q in database %d", r.key, r.db) }

// Reasons for leaving a key out. That of an unsupported type is typeReason followed by the type's name.
const (
	typeReason     = "of type "
	databaseReason = "in a database that the store lacks (--databases)"
	keyReason      = "with a name that is too long (--max-key)"
	valueReason    = "with a value that is too large (--max-value)"
)

// admit decides whether the store can hold the record.
func (s *storeFacts) admit(r *record) {
	switch {
	case r.kind == "":
	case r.kind != "string":
		r.leftOut = typeReason + r.kind
	case r.db >= s.databases:
		r.leftOut = databaseReason
	case len(r.key) > s.maxKey:
		r.leftOut = keyReason
	case r.size > s.maxValue:
		r.leftOut = valueReason
	}
	if r.kind == "" || r.leftOut != "" {
		r.state, r.value = fingerprint{}, ""
	}
}

// describe reads the type, size and expiry of keys, but not their values.
func (n *node) describe(db int, keys []string, store *storeFacts) ([]record, error) {
	records := make([]record, len(keys))
	if db >= n.databases { // only the store has this database
		for i, key := range keys {
			records[i] = record{db: db, key: key}
		}
		return records, nil
	}
	expiryCommand := "PTTL"
	if n.absoluteExpiry {
		expiryCommand = "PEXPIRETIME"
	}
	replies, err := n.doInDB(db, func(p *pipeline) {
		for _, key := range keys {
			p.add("STRLEN", key).add(expiryCommand, key)
		}
	})
	if err != nil {
		return nil, err
	}
	base := store.now()
	if n.absoluteExpiry {
		base = n.clockShift
	}
	var others []*record
	for i, key := range keys {
		r, size, expiry := &records[i], replies[2*i], replies[2*i+1]
		*r = record{db: db, key: key, kind: "string", size: size.n, state: fingerprint{present: true}}
		switch {
		case size.hasCode("WRONGTYPE"):
			others = append(others, r)
		case size.isError():
			return nil, n.refusalError("to read "+r.String(), size)
		case expiry.isError():
			return nil, n.refusalError("to read "+r.String(), expiry)
		case expiry.n == -2:
			r.kind = ""
		case expiry.n >= 0:
			r.state.expiry = min(base+min(expiry.n, maxExpiry), maxExpiry)
		}
		store.admit(r)
	}
	return records, n.readTypes(db, others, store)
}

// maxExpiry, some 140 million years in milliseconds, keeps sums of times from overflowing.
const maxExpiry = 1 << 62

// readTypes fills in the types of keys for which STRLEN returned WRONGTYPE.
func (n *node) readTypes(db int, records []*record, store *storeFacts) error {
	replies, err := n.doInDB(db, func(p *pipeline) {
		for _, r := range records {
			p.add("TYPE", r.key)
		}
	})
	for i, kind := range replies {
		r := records[i]
		if r.kind, r.leftOut = kind.text, ""; kind.isError() || kind.text == "string" {
			r.kind = "unknown" // a key that has changed since is read again
		} else if kind.text == "none" {
			r.kind = ""
		}
		store.admit(r)
	}
	return err
}

// read reads keys, and passes them to visit in batches of bounded size. The commands for one key are not
// atomic; a key that changes between them is reported as changed, and read again.
func (n *node) read(db int, keys []string, store *storeFacts, visit func([]record) error) error {
	records, err := n.describe(db, keys, store)
	for len(records) > 0 && err == nil {
		batch := records[:batchLength(len(records), func(i int) int64 { return int64(len(records[i].key)) + records[i].size })]
		if err = n.readValues(db, batch, store); err == nil {
			err = visit(batch)
		}
		clear(batch)
		records = records[len(batch):]
	}
	return err
}

func (n *node) readValues(db int, batch []record, store *storeFacts) error {
	var wanted []*record
	replies, err := n.doInDB(db, func(p *pipeline) {
		for i := range batch {
			if batch[i].state.present {
				wanted = append(wanted, &batch[i])
				p.add("GET", batch[i].key)
			}
		}
	})
	for i, value := range replies {
		switch r := wanted[i]; {
		case value.hasCode("WRONGTYPE"):
			r.kind = "unknown"
		case value.isError():
			return n.refusalError("to read "+r.String(), value)
		case value.isNull():
			r.kind = ""
		default:
			r.value, r.size, r.state.digest = value.text, int64(len(value.text)), xxh3.HashString(value.text)
		}
		store.admit(wanted[i])
	}
	return err
}

// addFingerprint appends the two commands whose replies parseFingerprint takes. DIGEST is the XXH3 hash.
func addFingerprint(p *pipeline, key string) { p.add("DIGEST", key).add("PEXPIRETIME", key) }

func parseFingerprint(digest, expiry reply) fingerprint {
	if digest.isNull() || expiry.n == -2 {
		return fingerprint{}
	}
	sum, _ := strconv.ParseUint(digest.text, 16, 64)
	return fingerprint{present: true, digest: sum, expiry: min(max(expiry.n, 0), maxExpiry)}
}

// addWrite appends the command that gives a key the state of the record. With ifAbsent, its reply is null if
// the key exists.
func addWrite(p *pipeline, r *record, ifAbsent bool) {
	if !r.state.present {
		p.add("DEL", r.key)
		return
	}
	words := append(make([]string, 0, 6), "SET", r.key, r.value)
	if r.state.expiry != 0 {
		words = append(words, "PXAT", strconv.FormatInt(r.state.expiry, 10))
	}
	if ifAbsent {
		words = append(words, "NX")
	}
	p.add(words...)
}
