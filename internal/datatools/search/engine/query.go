package engine

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/distributedstorage/ds/internal/command/geo"
)

// node is a part of a query. The kinds are listed in the order in which an intersection evaluates them.
type node struct {
	kind     nodeKind
	children []*node
	columns  []*column
	patterns []pattern // the alternatives of a tag, or the words of a phrase
	weight   float64

	low, high bound     // of a range
	center    geo.Point // high is the radius, also around a vector
	vector    []float32
	alias     string // of the distance
	k         int
}

type nodeKind uint8

const (
	tagNode nodeKind = iota
	wordNode
	phraseNode
	andNode
	orNode
	missingNode
	rangeNode
	geoNode
	notNode
	vectorNode
	optionalNode
	allNode
)

type bound struct {
	value float64
	open  bool
}

// pattern selects terms of a dictionary.
type pattern struct {
	text            string
	prefix, suffix  bool
	glob, unstemmed bool
	edits           int
}

// syntaxError ends a parse by a panic.
type syntaxError struct{ error }

type parser struct {
	*index
	text    string
	at      int
	depth   int
	params  map[string]string
	dialect int
}

const maxQueryDepth = 64

// parseQuery returns the filter, and the KNN clause or nil.
func (x *index) parseQuery(text string, params map[string]string, dialect int) (filter, knn *node, err error) {
	defer func() {
		if r := recover(); r != nil {
			err = r.(syntaxError)
		}
	}()
	p := &parser{index: x, text: text, params: params, dialect: dialect}
	if filter = p.expression(nil); p.accept("=>") {
		knn = p.nearest()
	}
	if p.peek() != 0 {
		p.fail()
	}
	return filter, knn, nil
}

func (p *parser) failf(format string, args ...any) { panic(syntaxError{fmt.Errorf(format, args...)}) }

func (p *parser) fail() { p.failf("Syntax error at offset %d near %.20s", p.at, p.text[p.at:]) }

// peek skips blanks and the punctuation that means nothing, and returns the next byte or 0.
func (p *parser) peek() byte {
	for ; p.at < len(p.text); p.at++ {
		if strings.IndexByte(" \t\r\n,.!#&+/?^`", p.text[p.at]) < 0 {
			return p.text[p.at]
		}
	}
	return 0
}

func (p *parser) accept(token string) bool {
	p.peek()
	return p.follows(token)
}

// follows is accept without blanks before the token.
func (p *parser) follows(token string) bool {
	ok := len(p.text)-p.at >= len(token) && strings.EqualFold(p.text[p.at:p.at+len(token)], token)
	if ok {
		p.at += len(token)
	}
	return ok
}

func (p *parser) expect(token string) {
	if !p.accept(token) {
		p.fail()
	}
}

// until returns the text before the first of some bytes. raw keeps its backslashes.
func (p *parser) until(ends string, raw bool) string {
	var b []byte
	for ; p.at < len(p.text) && strings.IndexByte(ends, p.text[p.at]) < 0; p.at++ {
		if p.text[p.at] == '\\' && p.at+1 < len(p.text) {
			if p.at++; raw {
				b = append(b, '\\')
			}
		}
		b = append(b, p.text[p.at])
	}
	return string(b)
}

// word returns a name or a word, or the value of a parameter.
func (p *parser) word() string {
	isParam := p.accept("$")
	word := p.until(separators, false)
	if word == "" {
		p.fail()
	}
	if isParam {
		return p.param(word)
	}
	return word
}

func (p *parser) param(name string) string {
	value, ok := p.params[name]
	if !ok {
		p.failf("No such parameter `%s`", name)
	}
	return value
}

// combine returns nil for a query of stopwords, which an intersection ignores.
func combine(kind nodeKind, children []*node) *node {
	switch children = slices.DeleteFunc(children, func(n *node) bool { return n == nil }); len(children) {
	case 0:
		return nil
	case 1:
		return children[0]
	}
	slices.SortStableFunc(children, func(a, b *node) int { return int(a.kind) - int(b.kind) })
	return &node{kind: kind, children: children, weight: 1}
}

func (p *parser) atEnd() bool { return strings.IndexByte("\x00)|=", p.peek()) >= 0 }

// expression parses unions and intersections. In dialect 1, the union binds tighter.
func (p *parser) expression(texts []*column) *node {
	var union, all []*node
	for all = append(all, p.unary(texts)); ; {
		switch {
		case p.dialect == 1 && p.accept("|"):
			all[len(all)-1] = combine(orNode, []*node{all[len(all)-1], p.unary(texts)})
		case p.accept("|"):
			union, all = append(union, combine(andNode, all)), []*node{p.unary(texts)}
		case p.atEnd():
			return combine(orNode, append(union, combine(andNode, all)))
		default:
			all = append(all, p.unary(texts))
		}
	}
}

func (p *parser) unary(texts []*column) (n *node) {
	if p.depth++; p.depth > maxQueryDepth {
		p.failf("Syntax error: the query is nested too deeply")
	}
	defer func() { p.depth-- }()
	switch {
	case p.accept("-"):
		if n = p.unary(texts); n != nil {
			n = &node{kind: notNode, children: []*node{n}}
		}
		return n
	case p.accept("~"):
		return &node{kind: optionalNode, children: []*node{p.unary(texts)}, weight: 1}
	case p.accept("("):
		n = p.expression(texts)
		p.expect(")")
	case p.accept("ismissing("):
		p.expect("@")
		if n = (&node{kind: missingNode, columns: []*column{p.field("")}}); !n.columns[0].has("INDEXMISSING") {
			p.failf("'ismissing' requires defining the field with 'INDEXMISSING'")
		}
		p.expect(")")
	case p.accept("@"):
		n = p.condition()
	default:
		n = p.words(texts)
	}
	p.attributes(n)
	return n
}

func (p *parser) field(kind string) *column {
	name := p.word()
	c := p.column(name)
	if c == nil {
		p.failf("Unknown field at offset %d near %s", p.at, name)
	} else if kind != "" && c.kind != kind {
		p.failf("Expected a %s field at offset %d near %s", kind, p.at, name)
	}
	return c
}

// attributes parses =>{ $name: value; … }.
func (p *parser) attributes(n *node) {
	if before := p.at; !p.accept("=>") || !p.accept("{") {
		p.at = before
		return
	}
	for n == nil {
		n = &node{}
	}
	for !p.accept("}") {
		p.expect("$")
		name := strings.ToUpper(p.word())
		p.expect(":")
		value := strings.TrimSpace(p.until(";}", false))
		if param, ok := strings.CutPrefix(value, "$"); ok {
			value = p.param(param)
		}
		p.setAttribute(n, name, value)
		p.accept(";")
	}
}

func (p *parser) setAttribute(n *node, name, value string) {
	switch name {
	case "WEIGHT":
		n.weight, _ = strconv.ParseFloat(value, 64)
	case "AS", "YIELD_DISTANCE_AS":
		n.alias = value
	case "EF_RUNTIME", "EPSILON", "HYBRID_POLICY", "BATCH_SIZE", "SHARD_K_RATIO": // the search is exact
	default:
		p.failf("ERR the attribute %s is not supported", name)
	}
}

// condition parses what follows an @.
func (p *parser) condition() *node {
	columns := []*column{p.field("")}
	for p.follows("|") {
		columns = append(columns, p.field(textKind))
	}
	n := &node{columns: columns, weight: 1}
	if columns[0].kind == numericKind && p.comparison(n) {
		return p.negateIf(n)
	}
	switch p.expect(":"); columns[0].kind {
	case textKind:
		return p.unary(columns)
	case tagKind:
		p.expect("{")
		for more := true; more; more = p.accept("|") {
			n.patterns = append(n.patterns, p.tag(columns[0]))
		}
		p.expect("}")
		return n
	}
	switch p.expect("["); columns[0].kind {
	case numericKind:
		n.kind, n.low = rangeNode, p.bound()
		if n.high = n.low; p.peek() != ']' {
			n.high = p.bound()
		}
	case geoKind:
		n.kind, n.center, n.high = geoNode, geo.Point{Longitude: p.bound().value, Latitude: p.bound().value}, p.bound()
		if n.high.value *= meters[strings.ToLower(p.word())]; n.high.value <= 0 || !n.center.Valid() {
			p.failf("Invalid GeoFilter")
		}
	case vectorKind:
		p.expect("VECTOR_RANGE")
		n.kind, n.high, n.vector = vectorNode, p.bound(), p.vector(columns[0])
	}
	p.expect("]")
	return n
}

var meters = map[string]float64{"m": 1, "km": 1000, "mi": 1609.34, "ft": 0.3048}

// comparison parses an operator such as >=, and its operand. It marks != with k.
func (p *parser) comparison(n *node) bool {
	for p.follows(" ") {
	}
	for _, operator := range []string{"==", "!=", ">=", "<=", ">", "<"} {
		if p.follows(operator) {
			b := p.bound()
			n.kind, b.open = rangeNode, len(operator) == 1
			switch n.low, n.high = b, b; operator[0] {
			case '>':
				n.high = bound{value: infinity}
			case '<':
				n.low = bound{value: -infinity}
			case '!':
				n.k = 1
			}
			return true
		}
	}
	return false
}

func (p *parser) negateIf(n *node) *node {
	if n.k == 1 {
		return &node{kind: notNode, children: []*node{n}}
	}
	return n
}

func (p *parser) bound() (b bound) {
	for p.follows(" ") || p.follows(",") {
	}
	b.open = p.follows("(")
	text := p.until(" ,])|", false)
	sign, name, isParam := strings.Cut(text, "$")
	if isParam {
		text = sign + p.param(name)
	}
	var err error
	if b.value, err = strconv.ParseFloat(text, 64); err != nil {
		p.failf("Syntax error: %q is not a number", text)
	}
	return b
}

func (p *parser) vector(c *column) []float32 {
	v, err := c.decodeVector([]byte(p.word()))
	if err != nil {
		p.failf("Error parsing vector similarity query: query %v.", err)
	}
	return v
}

// nearest parses [KNN k @field $blob …].
func (p *parser) nearest() *node {
	p.expect("[")
	p.expect("KNN")
	n := &node{k: int(min(max(p.bound().value, 0), 1<<31))}
	p.expect("@")
	c := p.field(vectorKind)
	n.columns, n.vector, n.alias = []*column{c}, p.vector(c), "__"+c.name+"_score"
	for !p.accept("]") {
		name := strings.ToUpper(p.word())
		p.peek()
		p.setAttribute(n, name, p.until(" ]", false))
	}
	p.attributes(n)
	return n
}

func (p *parser) tag(c *column) (t pattern) {
	for p.follows(" ") {
	}
	switch {
	case p.follows("$"):
		t.text = p.param(p.until(separators, false))
		t.prefix = p.follows("*")
	case p.follows(`"`):
		t.text = p.until(`"`, false)
		p.expect(`"`)
	case p.follows("w'"):
		t.text, t.glob = p.until("'", true), true
		p.expect("'")
	default:
		t.suffix = p.follows("*")
		// As in Redis, other punctuation needs a backslash. Otherwise a value could end the condition.
		if t.text = p.until("|}{*()@[]\"", false); strings.TrimSpace(t.text) == "" {
			p.fail()
		}
		t.prefix = p.follows("*")
	}
	t.text = c.normalizeTag(t.text)
	return t
}

// words parses a phrase or a word. In dialect 1, it continues over the plain words that follow.
func (p *parser) words(texts []*column) *node {
	n := &node{kind: wordNode, columns: texts, weight: 1}
	if texts == nil {
		n.columns = slices.DeleteFunc(slices.Clone(p.columns), func(c *column) bool { return c.kind != textKind })
	}
	var t pattern
	switch {
	case p.accept(`"`):
		quoted := p.until(`"`, true)
		p.expect(`"`)
		for _, word := range splitWords(quoted, p.stopwords) {
			n.patterns = append(n.patterns, pattern{text: word, unstemmed: true})
		}
		if quoted == "" {
			n.patterns = []pattern{{unstemmed: true}}
		} else if len(n.patterns) == 0 {
			return nil
		}
		n.kind = phraseNode
		return n
	case p.accept("w'"):
		t.text, t.glob = p.until("'", true), true
		p.expect("'")
	case p.accept("%"):
		for t.edits = 1; p.follows("%"); t.edits++ {
		}
		t.text = p.word()
		p.expect(strings.Repeat("%", t.edits))
	default:
		if t.suffix = p.accept("*"); t.suffix && !p.atWord() {
			return &node{kind: allNode}
		}
		t.text = p.word()
		t.prefix = p.follows("*")
	}
	t.text = strings.ToLower(t.text)
	if n.patterns = []pattern{t}; t == (pattern{text: t.text}) && slices.Contains(p.stopwords, t.text) {
		n = nil
	}
	if p.peek(); p.dialect == 1 && p.atWord() && !strings.HasPrefix(p.text[p.at:], "ismissing(") {
		return combine(andNode, []*node{n, p.unary(texts)})
	}
	return n
}

func (p *parser) atWord() bool {
	return p.at < len(p.text) && (p.text[p.at] == '$' || strings.IndexByte(separators, p.text[p.at]) < 0)
}
