package engine

import (
	"math"
	"slices"
	"strings"

	"github.com/distributedstorage/ds/internal/command/geo"
)

const missingToken = "ismissing("

var metersPerUnit = map[string]float64{"m": 1, "km": 1000, "mi": 1609.34, "ft": 0.3048}

// parseField parses the name of a field. If there is no such field, it fails and returns nil.
func (p *parser) parseField() *field {
	start := p.at
	// LangChain.js does not escape the dots in names.
	dotted := unescape(p.readUntil(func(c byte) bool { return c != '.' && isSeparator[c] }))
	f := p.definition.byName[dotted]
	if f == nil && dotted == "" {
		p.failSyntax()
	} else if f == nil {
		p.fail("Unknown field at offset %d near %s", start-1, dotted)
	}
	return f
}

// parseFieldOf is parseField for one kind of field.
func (p *parser) parseFieldOf(kind fieldKind) *field {
	start := p.at
	f := p.parseField()
	if f != nil && f.kind != kind {
		p.fail("Expected a %v field at offset %d near %s", kind, start-1, f.name)
		return nil
	}
	return f
}

// parseMissing parses what follows missingToken.
func (p *parser) parseMissing() *node {
	p.countTerm()
	p.expect("@")
	f := p.parseField()
	if f != nil && !f.has(indexMissing) {
		p.fail("'ismissing' requires defining the field with 'INDEXMISSING': `%s`", f.name)
	}
	p.expect(")")
	return newCondition(missingNode, f)
}

// parseCondition parses what follows an @.
func (p *parser) parseCondition() *node {
	f := p.parseField()
	if f == nil {
		return nil
	}
	if f.kind == textField {
		return p.parseTextCondition(f)
	}
	p.skipBlanks()
	if f.kind == numericField && !p.sees(":") {
		return p.parseComparison(f)
	}
	p.expect(":")
	return p.parseValues(f)
}

func (p *parser) parseTextCondition(first *field) *node {
	named := []*field{first}
	for p.take("|") {
		p.countTerm()
		if f := p.parseFieldOf(textField); !slices.Contains(named, f) {
			named = append(named, f)
		}
	}
	p.expect(":")
	scope := slices.DeleteFunc(named, func(f *field) bool { return !slices.Contains(p.texts, f) })
	alternatives := []*node{p.parseOperand(scope)}
	for p.firstDialect && p.acceptBarBeforeWords() {
		alternatives = append(alternatives, p.parseOperand(scope))
	}
	return p.combine(orNode, alternatives)
}

// acceptBarBeforeWords consumes a | unless a group or another condition follows it.
func (p *parser) acceptBarBeforeWords() bool {
	p.skipFiller()
	before := p.at
	if !p.accept("|") {
		return false
	}
	p.skipFiller()
	if p.sees("(") || p.sees("@") || p.sees("-") {
		p.rewind(before)
		return false
	}
	return true
}

// parseValues parses what follows the colon of a field other than a text.
func (p *parser) parseValues(f *field) *node {
	if f.kind == tagField {
		return p.parseTagSets(f)
	}
	p.countTerm()
	p.expect("[")
	var n *node
	switch f.kind {
	case numericField:
		n = p.parseRange(f)
	case geoField:
		n = p.parseCircle(f)
	default:
		n = p.parseVectorRange(f)
	}
	p.expect("]")
	return n
}

// parseFilter parses the values of an option like those of a condition. It replaces the parser's text.
func (p *parser) parseFilter(option filterOption) *node {
	f := p.definition.byName[option.name]
	if f == nil || f.kind != option.kind {
		p.fail("Unknown Field '%s': the filter needs a %v field", option.name, option.kind)
		return nil
	}
	p.text = "[" + strings.Join(option.values, " ") + "]"
	p.at = 0
	p.useBytes(len(p.text))
	n := p.parseValues(f)
	if !p.atEnd() {
		p.failSyntax()
	}
	return n
}

// parseTagSets parses {a|b}, or ({a}|{b}), which LangChain.js sends.
func (p *parser) parseTagSets(f *field) *node {
	n := newCondition(tagNode, f)
	grouped := p.accept("(")
	for more := true; more; more = grouped && p.accept("|") {
		p.expect("{")
		for more := true; more; more = p.take("|") {
			n.patterns = append(n.patterns, p.parseTag(f))
			p.skipBlanks()
		}
		if !p.take("}") {
			p.failSyntax()
		}
	}
	if grouped {
		p.expect(")")
	}
	return n
}

// parseTag returns a pattern for the tags as the dictionary has them.
func (p *parser) parseTag(f *field) (tag pattern) {
	p.countTerm()
	p.skipBlanks()
	if p.seesWildcard() {
		tag = p.parseWildcard()
	} else {
		leadingStar := p.take("*")
		text := p.readTag()
		trailingStar := p.take("*")
		if f.separator != "" && !leadingStar && !trailingStar {
			text = strings.Trim(text, blanks)
		}
		tag = newAffix(text, leadingStar, trailingStar)
	}
	if tag.kind == exactPattern && len(tag.text) == 0 {
		p.requireIndexEmpty(f)
	}
	if f.has(caseSensitive) {
		return tag
	}
	return tag.inLowerCase()
}

// readTag returns the text of a tag. Redis wants a backslash before all punctuation, but some clients send none. So
// only the bytes that could end the condition or begin another need one.
func (p *parser) readTag() string {
	if p.take("$") {
		return p.readParam()
	}
	if p.seesQuote() {
		return unescape(p.readQuoted())
	}
	raw := p.readUntil(oneOf(`|{}*()[]@"`))
	text := strings.TrimRight(raw, blanks)
	if backslashes := len(text) - len(strings.TrimRight(text, `\`)); backslashes%2 == 1 && len(text) < len(raw) {
		text = raw[:len(text)+1]
	}
	if text == "" {
		p.failSyntax()
	}
	return unescape(text)
}

// parseRange parses one or two bounds.
func (p *parser) parseRange(f *field) *node {
	n := newCondition(rangeNode, f)
	n.interval.low = p.parseBound()
	n.interval.high = n.interval.low
	p.skipBlanks()
	if !p.sees("]") {
		p.take(",")
		n.interval.high = p.parseBound()
	}
	return n
}

func (p *parser) parseBound() (b bound) {
	p.skipBlanks()
	b.exclusive = p.take("(")
	b.value = p.readNumber()
	return b
}

// parseComparison parses an operator such as >=, and its operand.
func (p *parser) parseComparison(f *field) *node {
	p.countTerm()
	operators := []string{"==", "!=", ">=", "<=", ">", "<"}
	i := slices.IndexFunc(operators, p.sees)
	if i < 0 {
		p.failSyntax()
		return nil
	}
	operator := operators[i]
	p.at += len(operator)
	operand := bound{value: p.readNumber(), exclusive: operator == ">" || operator == "<"}
	n := newCondition(rangeNode, f)
	n.interval = interval{low: operand, high: operand}
	switch operator[0] {
	case '>':
		n.interval.high = bound{value: math.Inf(1)}
	case '<':
		n.interval.low = bound{value: math.Inf(-1)}
	case '!':
		return newNode(notNode, n)
	}
	return n
}

// parseCircle parses a longitude, a latitude, a radius and its unit.
func (p *parser) parseCircle(f *field) *node {
	var center geo.Point
	center.Longitude = p.readNumber()
	p.skipBlanks()
	p.take(",")
	center.Latitude = p.readNumber()
	radius := p.readNumber()
	unit := metersPerUnit[strings.ToLower(p.readValue())]
	switch {
	case unit == 0:
		p.fail("Syntax error: Invalid GeoFilter unit")
	case !center.Valid():
		p.fail("Syntax error: Invalid GeoFilter lat/lon")
	case radius <= 0:
		p.fail("Syntax error: Invalid GeoFilter radius")
	}
	n := newCondition(geoNode, f)
	n.circle = circle{center: center, meters: radius * unit}
	return n
}

// parseVectorRange parses VECTOR_RANGE radius $vector.
func (p *parser) parseVectorRange(f *field) *node {
	p.expect("VECTOR_RANGE")
	radius := p.readNumber()
	if radius < 0 {
		p.fail("Error parsing vector similarity query: negative radius (%v) given in a range query", radius)
	}
	n := newCondition(vectorNode, f)
	n.vector = p.parseTarget(f)
	n.vector.radius = radius
	return n
}

// parseTarget parses the parameter that holds a vector.
func (p *parser) parseTarget(f *field) *vectorClause {
	p.expect("$")
	target, err := f.space.appendBlob(nil, []byte(p.readParam()))
	if err != nil {
		p.fail("Error parsing vector similarity query: query %v.", err)
	}
	c := &vectorClause{field: f, target: target, radius: math.Inf(1)}
	p.vectors = append(p.vectors, c)
	return c
}

// parseNearest parses [KNN count @field $vector name value …], and the attributes after it.
func (p *parser) parseNearest() *vectorClause {
	p.expect("[")
	p.expect("KNN")
	text := p.readValue()
	count, ok := parseCount(text)
	if !ok {
		p.fail("Syntax error: the count of KNN (%s) is not a non negative integer", text)
	}
	p.expect("@")
	f := p.parseFieldOf(vectorField)
	if f == nil {
		return nil
	}
	n := newCondition(vectorNode, f)
	n.vector = p.parseTarget(f)
	n.vector.count = count
	n.vector.name = "__" + f.name + "_score"
	for p.err == nil && !p.accept("]") {
		name := p.readName()
		p.setVectorAttribute(n.vector, name, p.readValue())
	}
	p.parseAttributes(n)
	return n.vector
}

// setVectorAttribute applies an attribute. c is nil if that does not follow a vector clause.
func (p *parser) setVectorAttribute(c *vectorClause, name, value string) {
	// These trade recall for speed, and an exact search has the best recall.
	tuning := []string{"ef_runtime", "epsilon", "hybrid_policy", "batch_size", "shard_k_ratio"}
	lower := strings.ToLower(name)
	switch {
	case c != nil && (lower == "as" || lower == "yield_distance_as"):
		c.name = value
	case c == nil || !slices.Contains(tuning, lower):
		p.fail("Invalid attribute %s", name)
	}
}
