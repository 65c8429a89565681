package engine

import (
	"math"
	"regexp"
	"strings"
	"unicode/utf8"
)

var numberSyntax = regexp.MustCompile(`^(\d+\.?\d*|\.\d+)([eE][-+]?\d+)?`)

// expressionParser parses the argument of APPLY or FILTER. After its first error, it has no more text.
type expressionParser struct {
	text, rest string
	findSlot   func(property string) int
	depth      int
	terms      int
	err        error
}

// compileExpression parses an expression. It calls findSlot for each property.
func compileExpression(text string, findSlot func(property string) int) (expression, error) {
	p := &expressionParser{text: text, rest: text, findSlot: findSlot}
	root := p.parseLevel(orLevel)
	if p.rest != "" {
		p.failSyntax()
	}
	cost := p.terms*termCost + len(text)
	return func(b *budget, r *record) value {
		b.spend(cost)
		return root(b, r)
	}, p.err
}

func (p *expressionParser) fail(format string, args ...any) {
	if p.err == nil {
		p.err = errorf(format, args...)
	}
	p.rest = ""
}

func (p *expressionParser) failSyntax() {
	p.fail("Syntax error at offset %d near '%s'", len(p.text)-len(p.rest), p.rest)
}

func (p *expressionParser) skipBlanks() { p.rest = strings.TrimLeft(p.rest, " \t\r\n") }

func (p *expressionParser) accept(symbol string) (found bool) {
	p.skipBlanks()
	p.rest, found = strings.CutPrefix(p.rest, symbol)
	return found
}

func (p *expressionParser) expect(symbol string) {
	if !p.accept(symbol) {
		p.failSyntax()
	}
}

// parseLevel parses operands that are joined by operators of at least a level.
func (p *expressionParser) parseLevel(level int) expression {
	p.depth++
	defer func() { p.depth-- }()
	if p.depth > maxExpressionDepth {
		p.fail("ERR an expression is limited to %d levels of nesting", maxExpressionDepth)
	}
	left := p.parseOperand()
	for op := p.acceptOperator(level); op != nil; op = p.acceptOperator(level) {
		rightLevel := min(op.level+1, powerLevel) // powers group from the right
		left = op.combine(left, p.parseLevel(rightLevel))
	}
	return left
}

func (p *expressionParser) acceptOperator(level int) *operator {
	for i := range operators {
		if op := &operators[i]; op.level >= level && p.accept(op.symbol) {
			return op
		}
	}
	return nil
}

func (p *expressionParser) parseOperand() expression {
	p.terms++
	if p.terms > maxExpressionTerms {
		p.fail("ERR an expression is limited to %d terms", maxExpressionTerms)
	}
	switch {
	case p.accept("!"):
		return negate(p.parseLevel(comparisonLevel))
	case p.accept("-"):
		return multiply(yieldConstant(-1.0), p.parseLevel(powerLevel+1))
	case p.accept("+"):
		return multiply(yieldConstant(1.0), p.parseLevel(powerLevel+1))
	case p.accept("("):
		inner := p.parseLevel(orLevel)
		p.expect(")")
		return inner
	case p.accept("@"):
		name := p.readName()
		return yieldProperty(name, p.findSlot(name))
	case p.accept(`"`):
		return yieldConstant(p.readString('"'))
	case p.accept("'"):
		return yieldConstant(p.readString('\''))
	}
	if digits := numberSyntax.FindString(p.rest); digits != "" {
		number, ok := parseNumber(digits)
		if !ok {
			p.failSyntax()
			return nil
		}
		p.rest = p.rest[len(digits):]
		return yieldConstant(number)
	}
	return p.parseSymbol(p.readName())
}

// parseSymbol parses a named constant, or the call of a function.
func (p *expressionParser) parseSymbol(name string) expression {
	isCall := p.accept("(")
	switch word := strings.ToLower(name); {
	case isCall && word == "exists":
		return p.parsePresence()
	case isCall && word == "ismissing": // Redis OM Spring sends it for a field with INDEXMISSING
		return negate(p.parsePresence())
	case isCall:
		p.fail("Unknown function name '%s'", name)
	case word == "null":
		return yieldConstant(null{})
	case word == "inf":
		return yieldConstant(math.Inf(1))
	default:
		p.fail("Unknown symbol '%s'", name)
	}
	return nil
}

func (p *expressionParser) parsePresence() expression {
	p.expect("@")
	slot := p.findSlot(p.readName())
	p.expect(")")
	return testPresence(slot)
}

func isNameByte(c byte) bool {
	return c == '_' || c >= utf8.RuneSelf || '0' <= c && c <= '9' || 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z'
}

func (p *expressionParser) readName() string {
	name := p.readWhile(isNameByte)
	if name == "" {
		p.failSyntax()
	}
	return name
}

func (p *expressionParser) readString(quote byte) string {
	text := p.readWhile(func(c byte) bool { return c != quote })
	p.expect(string(quote))
	return text
}

// readWhile reads bytes that are allowed, and punctuation and blanks that follow a backslash.
func (p *expressionParser) readWhile(isAllowed func(byte) bool) string {
	var text []byte
	for ; p.rest != ""; p.rest = p.rest[1:] {
		if len(p.rest) > 1 && p.rest[0] == '\\' && !isNameByte(p.rest[1]) {
			p.rest = p.rest[1:]
		} else if !isAllowed(p.rest[0]) {
			break
		}
		text = append(text, p.rest[0])
	}
	return string(text)
}
