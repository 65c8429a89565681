package engine

import (
	"cmp"
	"maps"
	"slices"
)

// AppendInfo appends the reply of FT.INFO as of now, in Unix milliseconds.
//
// Clients read it by position: RedisVL the definition and the attributes, go-redis the cursors, and node-redis 4 the
// first 24 pairs. So those are Redis', in its order, and the figures of structures that this index lacks are 0.
func (x *Index) AppendInfo(b []byte, name string, resp3 bool, now int64) []byte {
	d := x.definition
	s := x.countRows(x.withoutExpired(x.indexed, now), x.withoutExpired(x.failed, now))
	w := &mapWriter{writer: writer{resp3: resp3}}
	w.key("index_name").texts(name)
	w.key("index_options").list(d.options)
	d.describe(w.key("index_definition"))
	w.key("attributes").array(len(d.fields))
	for _, f := range d.fields {
		f.describe(&w.writer)
	}
	w.key("num_docs").integer(s.Documents)
	w.key("max_doc_id").integer(len(x.marks))
	w.key("num_terms").integer(s.Terms)
	x.describeSizes(w)
	w.key("hash_indexing_failures").integer(s.Failures)
	w.key("indexing").integer(0) // an incomplete index does not answer
	w.key("percent_indexed").double(1)
	w.key("gc_stats").zeros("bytes_collected")
	w.key("cursor_stats").zeros("global_idle", "global_total", "index_capacity", "index_total")
	if d.ownStopwords {
		w.key("stopwords_list").list(slices.Sorted(maps.Keys(d.stopwords)))
	}
	w.key("total_index_memory_sz_mb").double(megabytes(int(s.Memory)))
	w.key("Index Errors").pairs(3)
	w.texts("indexing failures")
	w.integer(s.Failures)
	w.texts("last indexing error", cmp.Or(s.LastFailure, "N/A"))
	w.texts("last indexing error key", cmp.Or(s.LastFailedKey, "N/A"))

	out := writer{b: b, resp3: resp3}
	out.pairs(w.count)
	return append(out.b, w.b...)
}

// mapWriter collects the pairs of a map, and counts them for its header.
type mapWriter struct {
	writer
	count int
}

// key begins a pair, and returns the writer for its value.
func (w *mapWriter) key(name string) *writer {
	w.count++
	w.texts(name)
	return &w.writer
}

// zeros appends a map in which each name has the value 0.
func (w *writer) zeros(names ...string) {
	w.pairs(len(names))
	for _, name := range names {
		w.texts(name)
		w.integer(0)
	}
}

func megabytes(bytes int) float64 { return float64(bytes) / (1 << 20) }

func (x *Index) describeSizes(w *mapWriter) {
	var vectorBytes, otherBytes int
	for _, f := range x.definition.fields {
		if f.kind == vectorField {
			vectorBytes += x.columns[f.position].memory()
		} else {
			otherBytes += x.columns[f.position].memory()
		}
	}
	w.key("num_records").integer(0)
	w.key("inverted_sz_mb").double(megabytes(otherBytes))
	w.key("vector_index_sz_mb").double(megabytes(vectorBytes))
	w.key("total_inverted_index_blocks").integer(0)
	w.key("offset_vectors_sz_mb").double(0)
	w.key("doc_table_size_mb").double(megabytes(sliceBytes(x.versions)))
	w.key("sortable_values_size_mb").double(0)
	w.key("key_table_size_mb").double(megabytes(x.keys.memory()))
	w.key("records_per_doc_avg").double(0)
	w.key("bytes_per_record_avg").double(0)
	w.key("offsets_per_term_avg").double(0)
	w.key("offset_bits_per_record_avg").double(0)
}

func (d *Definition) describe(w *writer) {
	keyType := "HASH"
	if d.json {
		keyType = "JSON"
	}
	w.pairs(3)
	w.texts("key_type", keyType, "prefixes")
	w.list(d.prefixes)
	w.texts("default_score")
	w.double(d.score)
}

// describe appends a field's pairs and its flags. RESP2 has the flags at the end of the same array.
func (f *field) describe(out *writer) {
	w := &mapWriter{writer: writer{resp3: out.resp3}}
	w.key("identifier").texts(f.source)
	w.key("attribute").texts(f.name)
	w.key("type").texts(string(f.kind))
	switch f.kind {
	case tagField:
		w.key("SEPARATOR").texts(f.separator)
	case textField:
		w.key("WEIGHT").double(f.weight)
	case vectorField:
		f.space.describe(w)
	}
	var flags []string
	for _, syntax := range flagSyntax {
		if f.has(syntax.flag) {
			flags = append(flags, syntax.name)
		}
	}
	if out.resp3 {
		w.key("flags").list(flags)
		out.pairs(w.count)
	} else {
		w.texts(flags...)
		out.array(2*w.count + len(flags))
	}
	out.b = append(out.b, w.b...)
}

func (s *vectorSpace) describe(w *mapWriter) {
	w.key("algorithm").texts(s.algorithm)
	w.key("data_type").texts(s.element)
	w.key("dim").integer(s.dimension)
	w.key("distance_metric").texts(s.metric)
	if s.algorithm == "HNSW" {
		w.key("M").integer(s.edges)
		w.key("ef_construction").integer(s.efConstruction)
	}
}
