package engine

import (
	"cmp"
	"strconv"
	"strings"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/transport/respcodec"
)

// reply encodes RESP2 or RESP3.
type reply struct {
	b     []byte
	resp3 bool
}

var oneLine = strings.NewReplacer("\r", " ", "\n", " ")

func (r *reply) line(kind byte, text string) *reply {
	r.b = append(append(append(r.b, kind), oneLine.Replace(text)...), "\r\n"...)
	return r
}

func (r *reply) header(kind byte, n int) *reply {
	r.b = respcodec.AppendHeader(r.b, kind, int64(n))
	return r
}

func (r *reply) texts(list ...string) *reply {
	r.b = respcodec.AppendBulks(r.b, list...)
	return r
}

func (r *reply) text(s string) *reply     { return r.texts(s) }
func (r *reply) status(s string) *reply   { return r.line('+', s) }
func (r *reply) integer(n int) *reply     { return r.header(':', n) }
func (r *reply) array(n int) *reply       { return r.header('*', n) }
func (r *reply) list(all []string) *reply { return r.array(len(all)).texts(all...) }

func (r *reply) pairs(n int) *reply {
	if r.resp3 {
		return r.header('%', n)
	}
	return r.array(2 * n)
}

// label names the next value in RESP3 only.
func (r *reply) label(name string) *reply {
	if r.resp3 {
		r.status(name)
	}
	return r
}

func (r *reply) double(f float64) *reply {
	if r.resp3 {
		return r.line(',', strconv.FormatFloat(f, 'g', -1, 64))
	}
	return r.text(strconv.FormatFloat(f, 'g', -1, 64))
}

// describe encodes FT.INFO. RedisVL reads the definition and the attributes by position.
func (x *index) describe(out *reply, name string) {
	out.pairs(10+int(command.BoolToInt(x.ownStops))).texts("index_name", name, "index_options").array(0)
	out.text("index_definition").pairs(3).texts("key_type", map[bool]string{true: "JSON", false: "HASH"}[x.json], "prefixes")
	out.list(x.prefixes).text("default_score").double(1).text("attributes").array(len(x.fields))
	terms, failure, failedKey := 0, "N/A", "N/A"
	for _, c := range x.columns {
		c.describe(out)
		if c.kind == textKind {
			terms += len(c.ids)
		}
	}
	for id, text := range x.failures {
		failure, failedKey = text, x.rows[id].key
		break
	}
	out.text("num_docs").integer(int(x.live.GetCardinality())).text("num_terms").integer(terms)
	out.text("hash_indexing_failures").integer(len(x.failures))
	out.text("indexing").integer(0).text("percent_indexed").double(1)
	if x.ownStops {
		out.text("stopwords_list").list(x.stopwords)
	}
	out.text("Index Errors").pairs(3).text("indexing failures").integer(len(x.failures))
	out.texts("last indexing error", failure, "last indexing error key", failedKey)
}

func (f *field) describe(out *reply) {
	var rest reply
	n := 3
	switch rest.resp3 = out.resp3; f.kind {
	case tagKind:
		n++
		rest.texts("SEPARATOR", f.separator)
	case textKind:
		n++
		rest.text("WEIGHT").double(f.weight)
	case vectorKind:
		n += 4
		rest.texts("algorithm", f.algorithm, "data_type", f.element, "dim").integer(f.dimension).texts("distance_metric", f.metric)
		if f.algorithm == "HNSW" {
			m, _ := strconv.Atoi(cmp.Or(f.tuning["M"], "16"))
			ef, _ := strconv.Atoi(cmp.Or(f.tuning["EF_CONSTRUCTION"], "200"))
			n += 2
			rest.text("M").integer(m).text("ef_construction").integer(ef)
		}
	}
	if out.resp3 {
		out.pairs(n + 1)
	} else {
		out.array(2*n + len(f.flags))
	}
	out.texts("identifier", f.source, "attribute", f.name, "type", f.kind)
	if out.b = append(out.b, rest.b...); out.resp3 {
		out.text("flags").array(len(f.flags))
	}
	out.texts(f.flags...)
}
