package engine

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/command/jsondoc"
)

// options is the arguments of FT.SEARCH after the name of the index.
type options struct {
	query         string
	params        map[string]string
	dialect       int
	offset, limit int
	sortBy        string
	descending    bool
	returns       [][2]string // source and name; nil for the whole document

	noContent, verbatim, withScores bool
}

func parseOptions(args []string) (*options, error) {
	w := &words{rest: args}
	o := &options{query: w.next(), params: map[string]string{}, dialect: 1, limit: 10}
	for w.more() {
		switch option := w.keyword(); option {
		case "NOCONTENT":
			o.noContent = true
		case "VERBATIM":
			o.verbatim = true
		case "WITHSCORES":
			o.withScores = true
		case "LIMIT":
			o.offset, o.limit = min(w.count(), math.MaxInt32), min(w.count(), math.MaxInt32)
		case "DIALECT":
			if o.dialect = w.count(); o.dialect < 1 || o.dialect > 4 {
				w.fail("DIALECT requires a non negative integer >=1 and <= 4")
			}
		case "SORTBY":
			o.sortBy = strings.TrimPrefix(w.next(), "@")
			o.descending = !w.accept("ASC") && w.accept("DESC")
		case "PARAMS":
			for pair := range slices.Chunk(w.list(), 2) {
				o.params[pair[0]] = pair[len(pair)-1]
			}
		case "RETURN":
			for list := (&words{rest: w.list()}); list.more(); {
				source := list.next()
				if o.returns = append(o.returns, [2]string{source, source}); list.accept("AS") {
					o.returns[len(o.returns)-1][1] = list.next()
				}
			}
			o.noContent = o.noContent || o.returns == nil
		case "SCORER":
			if name := w.keyword(); name != "BM25STD" && name != "BM25" {
				w.refuse("SCORER " + name)
			}
		case "TIMEOUT":
			w.count()
		case "WITHCOUNT", "WITHOUTCOUNT":
		default:
			w.refuse(option)
		}
	}
	return o, w.err
}

type hit struct {
	id              uint32
	score, distance float64
}

// result is the page of a query. It is valid until the index changes.
type result struct {
	*evaluation
	total int
	hits  []hit
	keys  []string
}

// search evaluates a query as of an expiry time.
func (x *index) search(o *options, now int64) (*result, error) {
	where, knn, err := x.parseQuery(o.query, o.params, o.dialect)
	if err != nil {
		return nil, err
	}
	e := &evaluation{index: x, verbatim: o.verbatim, distances: map[string]map[uint32]float64{}}
	var hits []hit
	e.match(where, x.live, 1).Iterate(func(id uint32) bool {
		if at := x.rows[id].expiry; at == 0 || at > now {
			hits = append(hits, hit{id: id})
		}
		return true
	})
	if knn != nil {
		hits = e.keepNearest(hits, knn)
	}
	if o.withScores || o.sortBy == "" && knn == nil && o.limit > 0 {
		e.addScores(hits)
	}
	order, err := e.chooseOrder(o, knn)
	if err != nil {
		return nil, err
	}
	first := smallest(hits, o.offset+o.limit, e.breakTies(order))
	return &result{e, len(hits), first[min(o.offset, len(first)):], nil}, nil
}

func (e *evaluation) keepNearest(hits []hit, knn *node) []hit {
	c, scratch := knn.columns[0], make([]float32, len(knn.vector))
	hits = slices.DeleteFunc(hits, func(h hit) bool { return c.vectors[h.id] == nil })
	for i := range hits {
		hits[i].distance = c.distance(c.vectors[hits[i].id], knn.vector, scratch)
	}
	hits = smallest(hits, knn.k, e.breakTies(byDistance))
	e.distances[knn.alias] = map[uint32]float64{}
	for _, h := range hits {
		e.distances[knn.alias][h.id] = h.distance
	}
	return hits
}

func byDistance(a, b hit) int { return cmp.Compare(a.distance, b.distance) }

// breakTies orders equal hits as they were written, so that every router returns the same pages.
func (e *evaluation) breakTies(order func(a, b hit) int) func(a, b hit) int {
	return func(a, b hit) int {
		if c := order(a, b); c != 0 {
			return c
		} else if c := cmp.Compare(e.rows[a.id].seq, e.rows[b.id].seq); c != 0 {
			return c
		}
		return strings.Compare(e.rows[a.id].key, e.rows[b.id].key)
	}
}

func (e *evaluation) chooseOrder(o *options, knn *node) (func(a, b hit) int, error) {
	sign, c, distances := 1, e.column(o.sortBy), e.distances[o.sortBy]
	if o.descending {
		sign = -1
	}
	var has func(id uint32) bool
	var compare func(a, b uint32) int
	switch {
	case o.sortBy == "" && knn != nil:
		return byDistance, nil
	case o.sortBy == "":
		return func(a, b hit) int { return cmp.Compare(b.score, a.score) }, nil
	case distances != nil:
		has = func(id uint32) bool { _, ok := distances[id]; return ok }
		compare = func(a, b uint32) int { return cmp.Compare(distances[a], distances[b]) }
	case c == nil || c.kind == geoKind || c.kind == vectorKind:
		return nil, fmt.Errorf("Property `%s` not loaded nor in schema", o.sortBy)
	case c.kind == numericKind:
		has = func(id uint32) bool { return !math.IsNaN(c.numbers[id]) }
		compare = func(a, b uint32) int { return cmp.Compare(c.numbers[a], c.numbers[b]) }
	case c.has("SORTABLE") && !c.has("UNF") && !c.has("CASESENSITIVE"):
		has = c.present.Contains
		compare = func(a, b uint32) int {
			return strings.Compare(strings.ToLower(c.texts[a]), strings.ToLower(c.texts[b]))
		}
	default:
		has, compare = c.present.Contains, func(a, b uint32) int { return strings.Compare(c.texts[a], c.texts[b]) }
	}
	return func(a, b hit) int { // missing values come last
		if hasA, hasB := has(a.id), has(b.id); !hasA || !hasB {
			return int(command.BoolToInt(hasB) - command.BoolToInt(hasA))
		}
		return sign * compare(a.id, b.id)
	}, nil
}

// smallest returns the first n hits in order. It sorts only those that can still be among them.
func smallest(hits []hit, n int, order func(a, b hit) int) (best []hit) {
	trimmed := false
	for _, h := range hits {
		if n == 0 || trimmed && order(h, best[n-1]) >= 0 {
			continue
		}
		if best = append(best, h); len(best) > 2*n+64 {
			slices.SortFunc(best, order)
			best, trimmed = best[:n], true
		}
	}
	slices.SortFunc(best, order)
	return best[:min(n, len(best))]
}

// render encodes the result. documents has one for each hit, unless there is no content.
func (r *result) render(out *reply, o *options, documents []*command.Document) {
	if out.resp3 {
		out.pairs(5).status("attributes").array(0).status("format").status("STRING").status("results").array(len(r.hits))
	} else {
		out.array(1 + len(r.hits)*int(1+command.BoolToInt(o.withScores)+command.BoolToInt(!o.noContent))).integer(r.total)
	}
	for i, h := range r.hits {
		if out.resp3 {
			out.pairs(int(2 + command.BoolToInt(o.withScores) + command.BoolToInt(!o.noContent))).status("id")
		}
		if out.text(r.keys[i]); o.withScores {
			out.label("score").double(h.score)
		}
		if !o.noContent {
			content := r.content(o, h.id, documents[i])
			out.label("extra_attributes").pairs(len(content) / 2).texts(content...)
		}
		if out.resp3 {
			out.status("values").array(0)
		}
	}
	if out.resp3 {
		out.status("total_results").integer(r.total).status("warning").array(0)
	}
}

// content returns the names and values that a hit shows.
func (r *result) content(o *options, id uint32, d *command.Document) (content []string) {
	returns := o.returns
	if returns == nil {
		for alias := range r.distances {
			returns = append(returns, [2]string{alias, alias})
		}
		if r.json && r.column(o.sortBy) != nil {
			returns = append(returns, [2]string{o.sortBy, o.sortBy})
		}
		if r.json {
			returns = append(returns, [2]string{"$", "$"})
		}
	}
	for _, ret := range returns {
		if distance, ok := r.distances[ret[0]][id]; ok && ret[0] != "" {
			content = append(content, ret[1], strconv.FormatFloat(distance, 'g', 12, 64))
		} else if value, ok := r.lookUp(d, ret[0], o.dialect); ok {
			content = append(content, ret[1], value)
		}
	}
	if o.returns == nil && !r.json {
		for name, value := range d.Fields() {
			content = append(content, string(name), string(value))
		}
	}
	return content
}

// lookUp returns the value of an attribute, of a field of a hash, or of a path.
func (x *index) lookUp(d *command.Document, source string, dialect int) (string, bool) {
	if c := x.column(strings.TrimPrefix(source, "@")); c != nil {
		source = c.source
	}
	if !x.json {
		for name, value := range d.Fields() {
			if string(name) == source {
				return string(value), true
			}
		}
		return "", false
	}
	doc := jsondoc.Open(d.Content, new(jsondoc.Meter))
	path, err := jsondoc.ParsePath([]byte(source), doc.Meter)
	if err != nil || path.Legacy {
		return "", false
	}
	var all []string
	for n := range doc.Select(path) {
		switch value := doc.Value(n); {
		case dialect >= 3:
			all = append(all, string(value))
		case doc.Kind(n) == jsondoc.String:
			return string(doc.Unquote(value)), true
		case doc.Kind(n) == jsondoc.Boolean:
			return strconv.FormatInt(command.BoolToInt(value[0] == 't'), 10), true
		default:
			return string(value), doc.Kind(n) != jsondoc.Null
		}
	}
	return "[" + strings.Join(all, ",") + "]", all != nil
}
