package engine

import (
	"slices"
	"strings"
)

// parser builds the nodes of a query by recursive descent. A nil node stands for stopwords that are neither quoted
// nor a parameter: it matches nothing by itself, and vanishes from an intersection or a union. After an error, the
// nodes mean nothing.
//
//	query        = expression [ "=>" "[" "KNN" … "]" [ attributes ] ]
//	expression   = intersection { "|" intersection }
//	intersection = operand { operand }
//	operand      = "-" operand | "~" operand | ( "(" expression ")" | "@" condition | missing | text ) [ attributes ]
//
// Functions with a scope take the text fields in which they look for words.
type parser struct {
	scanner
	definition *Definition
	options    *queryOptions
	stopwords  wordSet
	texts      []*field // all that may be searched
	depth      int
	terms      int
	vectors    []*vectorClause
}

// parseText parses the query's first argument.
func (q *Query) parseText(text string, o *queryOptions) error {
	p := &parser{
		scanner:    scanner{text: text, params: o.params, firstDialect: o.dialect == 1},
		definition: q.definition,
		options:    o,
		texts:      q.definition.searchableTexts(),
	}
	if !o.noStopwords {
		p.stopwords = q.definition.stopwords
	}
	if o.inFields != nil {
		p.texts = slices.DeleteFunc(p.texts, func(f *field) bool { return !slices.Contains(o.inFields, f.name) })
	}
	p.useBytes(len(text))
	p.skipFiller()
	if !p.atEnd() {
		q.filter = p.parseExpression(p.texts)
	}
	if p.accept("=>") {
		q.nearest = p.parseNearest()
	}
	p.skipFiller()
	if !p.atEnd() {
		p.failSyntax()
	}
	if len(o.filters) > 0 && q.filter != nil {
		q.filter = newNode(andNode, q.filter)
		for i := 0; i < len(o.filters) && p.err == nil; i++ {
			q.filter.children = append(q.filter.children, p.parseFilter(o.filters[i]))
		}
	}
	if p.err != nil {
		return p.err
	}
	q.comparesVectors = len(p.vectors) > 0
	return q.collectYields(p.vectors)
}

func (q *Query) collectYields(clauses []*vectorClause) error {
	for _, c := range clauses {
		switch {
		case c.name == "":
		case q.definition.byName[c.name] != nil:
			return errorf("Property `%s` already exists in schema", c.name)
		case q.findYield(c.name) != fromDocument:
			return errorf("Property `%s` specified more than once", c.name)
		case len(q.yields) == maxYields:
			return errorf("ERR a query is limited to %d named distances", maxYields)
		default:
			q.yields = append(q.yields, c)
		}
	}
	return nil
}

func (p *parser) countTerm() {
	p.terms++
	if p.terms > maxQueryTerms {
		p.fail("ERR a query is limited to %d terms", maxQueryTerms)
	}
}

// combine returns the intersection or the union of operands.
func (p *parser) combine(kind nodeKind, operands []*node) *node {
	operands = slices.DeleteFunc(operands, func(n *node) bool { return n == nil })
	switch len(operands) {
	case 0:
		return nil
	case 1:
		return operands[0]
	}
	n := newNode(kind, operands...)
	n.proximity = p.options.proximity
	return n
}

func (p *parser) parseExpression(scope []*field) *node {
	alternatives := []*node{p.parseIntersection(scope)}
	for p.accept("|") {
		alternatives = append(alternatives, p.parseIntersection(scope))
	}
	return p.combine(orNode, alternatives)
}

func (p *parser) parseIntersection(scope []*field) *node {
	var operands []*node
	for {
		alternatives := []*node{p.parseOperand(scope)}
		for p.firstDialect && p.accept("|") {
			alternatives = append(alternatives, p.parseOperand(scope))
		}
		operands = append(operands, p.combine(orNode, alternatives))
		p.skipFiller()
		if p.atEnd() || p.sees(")") || p.sees("|") || p.sees("=>") {
			return p.combine(andNode, operands)
		}
	}
}

func (p *parser) parseOperand(scope []*field) *node {
	p.depth++
	defer func() { p.depth-- }()
	if p.depth > maxQueryDepth {
		p.fail("Syntax error: a query is limited to %d levels of nesting", maxQueryDepth)
		return nil
	}
	if p.accept("-") {
		return p.wrap(notNode, p.parseOperand(scope))
	}
	if p.take("~") {
		return p.wrap(optionalNode, p.parseOperand(scope))
	}
	n := p.parsePrimary(scope)
	p.parseAttributes(n)
	return n
}

func (p *parser) wrap(kind nodeKind, child *node) *node {
	if child == nil {
		return nil
	}
	p.countTerm()
	return newNode(kind, child)
}

func (p *parser) parsePrimary(scope []*field) *node {
	if p.take("(") {
		n := p.parseExpression(scope)
		p.expect(")")
		return n
	}
	if p.take("@") {
		return p.parseCondition()
	}
	if p.take(missingToken) {
		return p.parseMissing()
	}
	if !p.firstDialect || !p.seesWord() {
		return p.parseWords(scope)
	}
	// In dialect 1, a field or a negation applies to all plain words that follow.
	var words []*node
	for p.seesWord() && !p.sees(missingToken) {
		words = append(words, p.parseWords(scope))
		p.skipFiller()
	}
	return p.combine(andNode, words)
}

// parseWords parses a phrase, a word in any of its forms, or a star.
func (p *parser) parseWords(scope []*field) *node {
	if p.seesQuote() {
		return p.parsePhrase(scope)
	}
	if p.seesWildcard() {
		return p.newWord(scope, p.parseWildcard().inLowerCase())
	}
	if p.sees("%") {
		return p.newWord(scope, p.parseFuzzy().inLowerCase())
	}
	leadingStar := p.take("*")
	if leadingStar && !p.seesWord() {
		p.countTerm()
		return newNode(allNode)
	}
	isParam := p.sees("$")
	text := toLower(p.readWord())
	joined := p.readJoinedWords()
	trailingStar := p.take("*")
	if len(joined) > 0 {
		return p.newJoinedPhrase(scope, slices.Insert(joined, 0, text), leadingStar, trailingStar)
	}
	word := newAffix(text, leadingStar, trailingStar)
	if word.kind == exactPattern && !isParam && p.stopwords[text] {
		p.countTerm()
		return nil
	}
	if word.kind == exactPattern && !p.options.verbatim {
		word.stem = stem(word.text)
	}
	return p.newWord(scope, word)
}

func (p *parser) newWord(scope []*field, word pattern) *node {
	p.countTerm()
	n := newCondition(wordNode, scope...)
	n.patterns = []pattern{word}
	return n
}

// newJoinedPhrase returns the phrase for a name such as INV-1001. The stars apply to its first and its last word.
func (p *parser) newJoinedPhrase(scope []*field, words []string, leadingStar, trailingStar bool) *node {
	phrase := newCondition(phraseNode, scope...)
	for i, text := range words {
		word := newAffix(toLower(text), leadingStar && i == 0, trailingStar && i == len(words)-1)
		isStopword := word.kind == exactPattern && p.stopwords[string(word.text)]
		if isStopword {
			p.countTerm()
		} else {
			phrase.children = append(phrase.children, p.newWord(scope, word))
		}
	}
	return p.simplifyPhrase(phrase)
}

func (p *parser) parsePhrase(scope []*field) *node {
	text := p.readQuoted()
	if text == "" {
		p.requireIndexEmpty(scope...)
		return p.newWord(scope, pattern{})
	}
	phrase := newCondition(phraseNode, scope...)
	for word := range splitWords([]byte(text), p.stopwords) {
		phrase.children = append(phrase.children, p.newWord(scope, pattern{text: slices.Clone(word)}))
		if p.err != nil {
			break
		}
	}
	return p.simplifyPhrase(phrase)
}

// simplifyPhrase replaces a phrase of fewer than two words by a word.
func (p *parser) simplifyPhrase(phrase *node) *node {
	switch len(phrase.children) {
	case 0: // a word in no field, because @owner:"will" must not vanish and match all owners
		return p.newWord(nil, pattern{})
	case 1:
		return phrase.children[0]
	}
	return phrase
}

func (p *parser) requireIndexEmpty(fields ...*field) {
	if !slices.ContainsFunc(fields, func(f *field) bool { return f.has(indexEmpty) }) {
		p.fail("Use `INDEXEMPTY` in field creation in order to index and query for empty strings")
	}
}

func (p *parser) seesWildcard() bool {
	return !p.firstDialect && (strings.HasPrefix(p.text[p.at:], "w'") || strings.HasPrefix(p.text[p.at:], `w"`))
}

// parseWildcard parses w'pattern'. The pattern may be a parameter.
func (p *parser) parseWildcard() pattern {
	p.at++
	if !p.sees("'$") {
		return p.limitPattern(pattern{kind: wildcardPattern, text: []byte(p.readQuoted())})
	}
	p.at += len("'$")
	text := p.readParam()
	if !p.take("'") {
		p.failSyntax()
	}
	return p.limitPattern(pattern{kind: wildcardPattern, text: []byte(text)})
}

// parseFuzzy parses %word%, with one pair of percent signs for each edit.
func (p *parser) parseFuzzy() pattern {
	const maxEdits = 3
	word := pattern{kind: fuzzyPattern}
	for word.edits < maxEdits && p.take("%") {
		word.edits++
	}
	word.text = []byte(p.readWord())
	p.expect(strings.Repeat("%", word.edits))
	return p.limitPattern(word)
}

func (p *parser) limitPattern(word pattern) pattern {
	if len(word.text) > maxPatternBytes {
		p.fail("ERR a wildcard or fuzzy term is limited to %d bytes", maxPatternBytes)
	}
	return word
}

// parseAttributes parses =>{ $name: value; … }, if that is next. n is nil after stopwords.
func (p *parser) parseAttributes(n *node) {
	p.skipFiller()
	before := p.at
	if !p.accept("=>") || !p.accept("{") {
		p.rewind(before)
		return
	}
	if n == nil {
		n = newNode(allNode)
	}
	for p.err == nil && !p.accept("}") {
		p.expect("$")
		name := p.readName()
		p.expect(":")
		p.setAttribute(n, name, p.readValue())
		p.accept(";")
	}
}

func (p *parser) setAttribute(n *node, name, value string) {
	valid := true
	switch strings.ToLower(name) {
	case "weight":
		n.weight, valid = parseWeight(value)
	case "slop":
		n.proximity.slop = anySlop
		if value != "-1" {
			n.proximity.slop, valid = parseCount(value)
		}
	case "inorder":
		n.proximity.inOrder = strings.EqualFold(value, "true")
		valid = n.proximity.inOrder || strings.EqualFold(value, "false")
	case "phonetic":
		valid = strings.EqualFold(value, "false")
	default:
		p.setVectorAttribute(n.vector, name, value)
	}
	if !valid {
		p.fail("Syntax error: Invalid value (%s) for `%s`", value, name)
	}
}
