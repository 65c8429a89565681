package engine

import (
	"slices"
	"strings"

	"github.com/distributedstorage/ds/internal/command/jsondoc"
)

// Query is the parsed form of FT.SEARCH. It is immutable.
type Query struct {
	definition *Definition

	filter  *node // nil if the query has only stopwords, and matches nothing
	nearest *vectorClause
	yields  []*vectorClause // the clauses whose distance has a name
	inKeys  []string        // nil without INKEYS

	sortField     *field // at most one of these two is set
	sortDistance  *vectorClause
	descending    bool
	offset, limit int
	margin        int // see WithMargin

	outputs       []output
	allHashFields bool // the outputs are followed by the whole hash
	multiValued   bool // a JSON path returns an array of all its matches
	noContent     bool
	withScores    bool
	withSortKeys  bool

	timeoutMillis   int64
	comparesVectors bool
}

// ComparesVectors reports whether the query has KNN or VECTOR_RANGE.
func (q *Query) ComparesVectors() bool { return q.comparesVectors }

// output is a value that each hit shows.
type output struct {
	name   string
	source string // the field of a hash, or a JSON path
	yield  int    // an index into Query.yields, or fromDocument
}

const fromDocument = -1

// queryOptions holds the options of FT.SEARCH that are needed only for parsing.
type queryOptions struct {
	params      map[string]string
	dialect     int
	inFields    []string // nil without INFIELDS
	proximity   proximity
	verbatim    bool
	noStopwords bool
	sortBy      *string
	returns     []output
	filters     []filterOption
}

// filterOption is FILTER or GEOFILTER, the older spelling of a condition.
type filterOption struct {
	kind   fieldKind
	name   string
	values []string
}

func readFilter(a *arguments, option string, kind fieldKind, values int) filterOption {
	f := filterOption{kind: kind, name: a.next(option)}
	for range values {
		f.values = append(f.values, a.next(option))
	}
	return f
}

// ParseQuery parses the arguments of FT.SEARCH after the name of the index. It refuses an option that it would not
// obey. The result is valid for every index with an equal definition.
func ParseQuery(d *Definition, args []string) (*Query, error) {
	if len(args) == 0 {
		return nil, errorf("No query string provided")
	}
	q := &Query{definition: d, limit: 10}
	o := &queryOptions{dialect: 1, proximity: anyProximity}
	a := &arguments{rest: args[1:]}
	for a.more() {
		q.parseOption(a, o)
	}
	if a.err != nil {
		return nil, a.err
	}
	if err := q.parseText(args[0], o); err != nil {
		return nil, err
	}
	if err := q.chooseOrder(o); err != nil {
		return nil, err
	}
	q.chooseOutputs(o)
	return q, nil
}

// TimeoutMillis returns the argument of TIMEOUT, or 0. The caller enforces it through the stop function of Search.
func (q *Query) TimeoutMillis() int64 { return q.timeoutMillis }

// WithMargin returns a query whose result also names up to n matches on each side of the page.
func (q *Query) WithMargin(n int) *Query {
	wider := *q
	wider.margin = n
	return &wider
}

func (q *Query) parseOption(a *arguments, o *queryOptions) {
	option := a.nextKeyword("FT.SEARCH")
	switch option {
	case "NOCONTENT":
		q.noContent = true
	case "WITHSCORES":
		q.withScores = true
	case "WITHSORTKEYS":
		q.withSortKeys = true
	case "LIMIT":
		q.offset = a.nextCount(option)
		q.limit = a.nextCount(option)
	case "SORTBY":
		o.sortBy = new(a.next(option))
		q.descending = a.accept("DESC")
		if !q.descending {
			a.accept("ASC")
		}
	case "RETURN":
		o.returns = parseReturns(a)
		q.noContent = q.noContent || len(o.returns) == 0
	case "INKEYS":
		q.inKeys = append([]string{}, a.nextList(option)...)
	case "TIMEOUT":
		q.timeoutMillis = int64(a.nextCount(option))
	case "WITHCOUNT", "WITHOUTCOUNT": // the total is always exact
	case "SCORER", "FORMAT":
		value := a.nextKeyword(option)
		if choice := option + " " + value; choice != "SCORER BM25STD" && choice != "FORMAT STRING" {
			a.refuse(choice)
		}
	case "FILTER":
		o.filters = append(o.filters, readFilter(a, option, numericField, 2))
	case "GEOFILTER":
		o.filters = append(o.filters, readFilter(a, option, geoField, 4))
	case "WITHPAYLOADS", "PAYLOAD", "SUMMARIZE", "HIGHLIGHT", "EXPANDER", "EXPLAINSCORE":
		a.refuse(option)
	default:
		o.parseOption(a, option)
	}
}

// parseOption reads an option that affects the meaning of the query's text.
func (o *queryOptions) parseOption(a *arguments, option string) {
	switch option {
	case "VERBATIM":
		o.verbatim = true
	case "NOSTOPWORDS":
		o.noStopwords = true
	case "INORDER":
		o.proximity.inOrder = true
	case "SLOP":
		o.proximity.slop = anySlop
		if !a.accept("-1") {
			o.proximity.slop = a.nextCount(option)
		}
	case "INFIELDS":
		if list := a.nextList(option); len(list) > 0 {
			o.inFields = list
		}
	case "LANGUAGE":
		a.expectEnglish()
	case "DIALECT":
		o.dialect = a.nextCount(option)
		if o.dialect < 1 || o.dialect > 4 {
			a.fail("DIALECT requires a non negative integer >=1 and <= 4")
		}
	case "PARAMS":
		o.parseParams(a)
	default:
		a.fail("Unknown argument `%s`", option)
	}
}

func (o *queryOptions) parseParams(a *arguments) {
	if o.params != nil {
		a.fail("Multiple PARAMS are not allowed. Parameters can be defined only once")
	}
	list := a.nextList("PARAMS")
	if len(list)%2 != 0 {
		a.fail("Parameters must be specified in PARAM VALUE pairs")
		return
	}
	o.params = map[string]string{}
	for pair := range slices.Chunk(list, 2) {
		if _, known := o.params[pair[0]]; known {
			a.fail("Duplicate parameter `%s`", pair[0])
		}
		o.params[pair[0]] = pair[1]
	}
}

// parseReturns reads the arguments of RETURN. The sources of the result may still be names of fields.
func parseReturns(a *arguments) (returns []output) {
	list := &arguments{rest: a.nextList("RETURN")}
	if countBytes(list.rest) > maxReturnBytes {
		list.fail("ERR RETURN is limited to %d bytes", maxReturnBytes)
	}
	for list.more() {
		out := output{source: list.next("RETURN")}
		out.name = out.source
		if list.accept("AS") {
			out.name = list.next("AS")
		}
		if len(returns) == maxReturnFields {
			list.fail("ERR RETURN is limited to %d fields", maxReturnFields)
		}
		returns = append(returns, out)
	}
	a.adopt(list.err)
	return returns
}

// findYield returns the index of the distance with a name, or fromDocument.
func (q *Query) findYield(name string) int {
	return slices.IndexFunc(q.yields, func(c *vectorClause) bool { return c.name == name })
}

func (q *Query) chooseOrder(o *queryOptions) error {
	if o.sortBy == nil {
		q.sortDistance = q.nearest
		return nil
	}
	name := *o.sortBy
	if q.definition.byName[name] == nil {
		name = strings.TrimPrefix(name, "@")
	}
	if i := q.findYield(name); i != fromDocument {
		q.sortDistance = q.yields[i]
		return nil
	}
	q.sortField = q.definition.byName[name]
	if q.sortField == nil {
		return errorf("Property `%s` not loaded nor in schema", name)
	}
	if kind := q.sortField.kind; kind == geoField || kind == vectorField {
		return errorf("ERR SORTBY is not supported for the %v field `%s`", kind, name)
	}
	return nil
}

// chooseOutputs resolves RETURN. Without it, a hit shows its distances and its whole document. As in Redis, the
// value by which JSON documents are sorted comes before the document.
func (q *Query) chooseOutputs(o *queryOptions) {
	q.multiValued = o.dialect >= 3
	returns := o.returns
	if returns == nil {
		for _, c := range q.yields {
			returns = append(returns, output{name: c.name, source: c.name})
		}
		if q.definition.json && q.sortField != nil {
			returns = append(returns, output{name: q.sortField.name, source: q.sortField.name})
		}
		if q.definition.json {
			returns = append(returns, output{name: "$", source: "$"})
		}
		q.allHashFields = !q.definition.json
	}
	for _, out := range returns {
		out.yield = q.findYield(out.source)
		if f := q.definition.byName[out.source]; f != nil {
			out.source = f.source
		} else if out.yield == fromDocument && q.definition.json && !isDollarPath(out.source) {
			continue
		}
		if !q.hasOutput(out.name) {
			q.outputs = append(q.outputs, out)
		}
	}
}

func (q *Query) hasOutput(name string) bool {
	return slices.ContainsFunc(q.outputs, func(out output) bool { return out.name == name })
}

func isDollarPath(text string) bool {
	path, err := jsondoc.ParsePath([]byte(text), new(jsondoc.Meter))
	return err == nil && !path.Legacy
}
