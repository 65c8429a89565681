package engine

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/distributedstorage/ds/internal/command/jsondoc"
)

// words is the unread arguments of a command. It remembers the first error.
type words struct {
	rest []string
	err  error
}

func (w *words) fail(format string, args ...any) {
	if w.rest = nil; w.err == nil {
		w.err = fmt.Errorf(format, args...)
	}
}

func (w *words) more() bool { return len(w.rest) > 0 }

func (w *words) next() (s string) {
	if !w.more() {
		w.fail("ERR an argument is missing")
		return ""
	}
	s, w.rest = w.rest[0], w.rest[1:]
	return s
}

func (w *words) keyword() string { return strings.ToUpper(w.next()) }

func (w *words) accept(keyword string) bool {
	ok := w.more() && strings.EqualFold(w.rest[0], keyword)
	if ok {
		w.next()
	}
	return ok
}

func (w *words) count() int {
	s := w.next()
	n, err := strconv.Atoi(s)
	if err != nil || n < 0 {
		w.fail("ERR %q is not a count", s)
		return 0
	}
	return n
}

func (w *words) number() float64 {
	s := w.next()
	f, err := strconv.ParseFloat(s, 64)
	if err != nil {
		w.fail("ERR %q is not a number", s)
	}
	return f
}

// list reads a count and that many arguments.
func (w *words) list() (list []string) {
	for n := w.count(); n > 0 && w.err == nil; n-- {
		list = append(list, w.next())
	}
	return list
}

func (w *words) refuse(option string) { w.fail("ERR the option %s is not supported", option) }

// schema is the definition of an index.
type schema struct {
	json      bool
	prefixes  []string
	stopwords []string
	ownStops  bool
	fields    []*field
}

// The kinds of fields.
const tagKind, textKind, numericKind, geoKind, vectorKind = "TAG", "TEXT", "NUMERIC", "GEO", "VECTOR"

type field struct {
	source, name, kind string
	path               jsondoc.Path
	flags              []string

	separator string  // of a tag
	weight    float64 // of a text

	algorithm, element, metric string // of a vector
	dimension                  int
	tuning                     map[string]string // shown by FT.INFO; every search is exact
}

func (f *field) has(flag string) bool { return slices.Contains(f.flags, flag) }

var (
	fieldFlags = strings.Fields("CASESENSITIVE SORTABLE UNF NOSTEM NOINDEX WITHSUFFIXTRIE INDEXEMPTY INDEXMISSING")
	stopwords  = strings.Fields("a is the an and are as at be but by for if in into it no not of on or such that their " +
		"then there these they this to was will with")
	elementBytes = map[string]int{"FLOAT32": 4, "FLOAT64": 8, "FLOAT16": 2, "BFLOAT16": 2, "INT8": 1, "UINT8": 1}
)

const maxDimension = 32768

// parseSchema parses the arguments of FT.CREATE after the name. It refuses an option that it would not obey.
func parseSchema(args []string) (*schema, error) {
	s, w := &schema{stopwords: stopwords}, &words{rest: args}
	for w.err == nil && !w.accept("SCHEMA") {
		switch option := w.keyword(); option {
		case "ON":
			if s.json = w.accept("JSON"); !s.json && !w.accept("HASH") {
				w.fail("ERR an index is ON HASH or ON JSON")
			}
		case "PREFIX":
			s.prefixes = w.list()
		case "STOPWORDS":
			s.stopwords, s.ownStops = w.list(), true
		case "SCORE":
			w.number()
		case "LANGUAGE":
			if !w.accept("english") {
				w.refuse("LANGUAGE " + w.next())
			}
		case "MAXTEXTFIELDS", "NOHL":
		default:
			w.refuse(option)
		}
	}
	if len(s.prefixes) == 0 {
		s.prefixes = []string{""}
	}
	for w.more() {
		f := s.parseField(w)
		if slices.ContainsFunc(s.fields, func(other *field) bool { return other.name == f.name }) {
			w.fail("Duplicate field in schema - %s", f.name)
		}
		s.fields = append(s.fields, f)
	}
	if w.err == nil && len(s.fields) == 0 {
		return nil, errors.New("Fields arguments are missing")
	}
	return s, w.err
}

func (s *schema) parseField(w *words) *field {
	f := &field{source: w.next(), weight: 1, separator: ","}
	if f.name = f.source; w.accept("AS") {
		f.name = w.next()
	}
	if s.json {
		var err error
		if f.path, err = jsondoc.ParsePath([]byte(f.source), new(jsondoc.Meter)); err != nil {
			w.fail("Invalid JSONPath '%s' in attribute '%s'", f.source, f.name)
		}
		f.separator = ""
	}
	switch f.kind = w.keyword(); f.kind {
	case vectorKind:
		f.parseVector(w)
	case tagKind, textKind, numericKind, geoKind:
	default:
		w.fail("Invalid field type for field `%s`", f.name)
	}
	for w.more() {
		switch {
		case slices.Contains(fieldFlags, strings.ToUpper(w.rest[0])):
			f.flags = append(f.flags, w.keyword())
		case f.kind == tagKind && w.accept("SEPARATOR"):
			f.separator = w.next()
		case f.kind == textKind && w.accept("WEIGHT"):
			f.weight = w.number()
		case f.kind == textKind && w.accept("PHONETIC"):
			w.refuse("PHONETIC")
		default:
			return f
		}
	}
	return f
}

func (f *field) parseVector(w *words) {
	f.algorithm, f.tuning = w.keyword(), map[string]string{}
	for options := (&words{rest: w.list()}); options.more(); w.err = errors.Join(w.err, options.err) {
		switch name := options.keyword(); name {
		case "TYPE":
			f.element = options.keyword()
		case "DIM":
			f.dimension = options.count()
		case "DISTANCE_METRIC":
			f.metric = options.keyword()
		default:
			f.tuning[name] = options.next()
		}
	}
	known := f.algorithm == "FLAT" || f.algorithm == "HNSW"
	if !known || elementBytes[f.element] == 0 || f.dimension == 0 || f.dimension > maxDimension || !slices.Contains([]string{"L2", "IP", "COSINE"}, f.metric) {
		w.fail("Bad arguments for vector similarity index `%s`", f.name)
	}
}

func (s *schema) covers(key string) bool {
	return slices.ContainsFunc(s.prefixes, func(p string) bool { return strings.HasPrefix(key, p) })
}
