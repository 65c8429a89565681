// Package engine implements a search index as a pure data structure.
package engine

import (
	"errors"
	"iter"
	"maps"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/kv"
)

var (
	ErrTimeout       = errors.New("Timeout limit was reached")
	ErrReplyTooLarge = errors.New("ERR the reply is too large: use a smaller LIMIT, or RETURN")
	ErrTooLarge      = errors.New("the saved index exceeds the memory limit")
)

type Definition struct{ s *schema }

func ParseDefinition(args []string) (*Definition, error) {
	s, err := parseSchema(args)
	return &Definition{s}, err
}
func (d *Definition) Prefixes() []string     { return d.s.prefixes }
func (d *Definition) Covers(key string) bool { return key != command.IndexesKey && d.s.covers(key) }
func (d *Definition) Accepts(h kv.Head) bool { return (&index{schema: d.s}).accepts(h) }

type Version struct{ Seq, Checksum uint64 }

func VersionOf(h kv.Head) Version        { return Version{h.Version.Seq, h.Checksum} }
func (v Version) Matches(h kv.Head) bool { return v.Seq != 0 && v == VersionOf(h) }

type Row struct {
	Key     string
	Version Version
}

func (r *row) export() Row { return Row{r.key, Version{r.seq, r.checksum}} }

type Index struct {
	d *Definition
	x *index
}

func New(d *Definition) *Index                       { return &Index{d, newIndex("", d.s)} }
func (x *Index) Definition() *Definition             { return x.d }
func (x *Index) Put(key string, d *command.Document) { x.x.put(key, d) }
func (x *Index) Remove(key string)                   { x.x.put(key, nil) }
func (x *Index) Keys() iter.Seq[string]              { return maps.Keys(x.x.ids) }
func (x *Index) BeginComparison()                    { x.x.round++ }
func (x *Index) Memory() int64                       { return int64(len(x.x.ids)) * 1000 }

func (x *Index) PutFailure(key string, h kv.Head, cause string) {
	x.Remove(key)
	id := x.x.newRow()
	x.x.ids[key], x.x.failures[id] = id, cause
	x.x.rows[id] = row{key: key, seq: h.Version.Seq, checksum: h.Checksum, expiry: h.Expiry, seen: x.x.round}
}

func (x *Index) Version(key string) (Version, bool) {
	if id, ok := x.x.ids[key]; ok {
		return x.x.rows[id].export().Version, true
	}
	return Version{}, false
}

func (x *Index) Confirm(key string, h kv.Head) bool {
	v, _ := x.Version(key)
	if v.Matches(h) {
		x.x.rows[x.x.ids[key]].seen = x.x.round
	}
	return v.Matches(h)
}

func (x *Index) Unconfirmed() (keys []string) {
	for key, id := range x.x.ids {
		if x.x.rows[id].seen != x.x.round {
			keys = append(keys, key)
		}
	}
	return keys
}

func (x *Index) RemoveExpired(now int64, limit int) int {
	before := len(x.x.ids)
	x.x.purge(now)
	return before - len(x.x.ids)
}

func (x *Index) ExpiredFields(now int64) (rows []Row) {
	for id, at := range x.x.fieldExpiry {
		if at <= now {
			rows = append(rows, x.x.rows[id].export())
		}
	}
	return rows
}

type Stats struct {
	Documents, Failures, Terms int
	Memory                     int64
	LastFailure, LastFailedKey string
}

func (x *Index) Stats() Stats {
	return Stats{Documents: int(x.x.live.GetCardinality()), Failures: len(x.x.failures), Memory: x.Memory()}
}

func (x *Index) AppendInfo(b []byte, name string, resp3 bool, now int64) []byte {
	out := reply{b, resp3}
	x.x.describe(&out, name)
	return out.b
}

type Query struct{ o *options }

func ParseQuery(d *Definition, args []string) (*Query, error) {
	o, err := parseOptions(args)
	return &Query{o}, err
}
func (q *Query) TimeoutMillis() int64 { return 0 }

type Hit struct {
	Row
	Score float64
}

type Result struct {
	Total int
	Hits  []Hit
	r     *result
	o     *options
}

func (x *Index) Search(q *Query, now int64, stop func() error) (*Result, error) {
	r, err := x.x.search(q.o, now)
	if err != nil {
		return nil, err
	}
	found := &Result{Total: r.total, r: r, o: q.o}
	for _, h := range r.hits {
		found.Hits = append(found.Hits, Hit{x.x.rows[h.id].export(), h.score})
		r.keys = append(r.keys, x.x.rows[h.id].key)
	}
	return found, nil
}

func (r *Result) NeedsDocuments() bool { return !r.o.noContent }

func (r *Result) AppendReply(b []byte, resp3 bool, documents []*command.Document, maxBytes int) ([]byte, error) {
	out := reply{b, resp3}
	if r.r.render(&out, r.o, documents); len(out.b)-len(b) > maxBytes {
		return b, ErrReplyTooLarge
	}
	return out.b, nil
}

type Saver struct{}

func (x *Index) NewSaver() *Saver                   { return &Saver{} }
func (s *Saver) AppendNext(b []byte) ([]byte, bool) { return b, false }

func Load(d *Definition, fill func([]byte) error, maxMemory int64) (*Index, error) {
	return New(d), nil
}
