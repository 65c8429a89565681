package lua

// unaryPrecedence lies between those of multiplication and exponentiation.
const unaryPrecedence = 7

// precedence returns how tightly a binary operator binds, and 0 for any other token.
func precedence(kind string) int {
	switch kind {
	case "or":
		return 1
	case "and":
		return 2
	case "==", "~=", "<", "<=", ">", ">=":
		return 3
	case "..":
		return 4
	case "+", "-":
		return 5
	case "*", "/", "%":
		return 6
	case "^":
		return 8
	}
	return 0
}

func (p *parser) parseExpressions() *node {
	list := p.newNode(listNode, p.parseExpression())
	for p.accept(",") {
		p.addChild(list, p.parseExpression())
	}
	return list
}

func (p *parser) parseExpression() *node { return p.parseOperators(0) }

// parseOperators parses an expression whose binary operators have a precedence above the given one.
func (p *parser) parseOperators(above int) (n *node) {
	p.descend()
	if op := p.kind; p.accept("not") || p.accept("-") || p.accept("#") {
		n = p.newTextNode(unaryExpr, op, p.parseOperators(unaryPrecedence))
		if x := n.children[0]; op == "-" && x.kind == literalExpr && isDigit(x.text[0]) {
			n, x.text = x, "-"+x.text
		}
	} else {
		n = p.parseOperand()
	}
	for op := p.kind; precedence(op) > above; op = p.kind {
		p.advance()
		groupsRight := op == ".." || op == "^"
		n = p.newTextNode(binaryExpr, op, n, p.parseOperators(precedence(op)-boolToInt(groupsRight)))
	}
	p.depth--
	return n
}

func (p *parser) parseOperand() *node {
	switch t := p.token; t.kind {
	case numberToken, "nil", "true", "false":
		p.advance()
		return p.newTextNode(literalExpr, t.text)
	case stringToken:
		p.advance()
		return p.newTextNode(stringExpr, t.text[t.quote:len(t.text)-t.quote])
	case "...":
		if !p.function.variadic {
			p.fail("cannot use '...' outside a vararg function")
		}
		p.function.usesVarargs = true
		p.advance()
		return p.newNode(varargExpr)
	case "{":
		return p.parseTable()
	case "function":
		p.advance()
		return p.parseFunction(p.line, false)
	}
	return p.parseSuffixed()
}

func (p *parser) parseName() *node {
	n := p.newTextNode(globalExpr, p.expect(nameToken))
	if v := p.visible[n.text]; v != nil {
		if n.kind, n.variable, v.used = localExpr, v, true; v.owner != p.function {
			n.kind, v.captured = upvalueExpr, true
		}
	}
	return n
}

func (p *parser) parseFieldName() *node { return p.newTextNode(stringExpr, p.expect(nameToken)) }

func (p *parser) parseBracketed() *node {
	p.expect("[")
	n := p.parseExpression()
	p.expect("]")
	return n
}

// parseSuffixed parses a name or an expression in parentheses, and the indexes and calls that follow it.
func (p *parser) parseSuffixed() (n *node) {
	switch line := p.line; {
	case p.kind == nameToken:
		n = p.parseName()
	case p.accept("("):
		n = p.newNode(parenExpr, p.parseExpression())
		p.expectClosing(")", "(", line)
	default:
		p.fail("unexpected symbol")
	}
	for {
		switch {
		case p.accept("."):
			n = p.newNode(indexExpr, n, p.parseFieldName())
		case p.kind == "[":
			n = p.newNode(indexExpr, n, p.parseBracketed())
		case p.accept(":"):
			n = p.parseCall(p.newTextNode(methodExpr, p.expect(nameToken), n))
		case p.kind == "(" || p.kind == "{" || p.kind == stringToken:
			n = p.parseCall(n)
		default:
			return n
		}
	}
}

func (p *parser) parseCall(fn *node) *node {
	n := p.newNode(callExpr, fn)
	switch n.line = p.line; {
	case p.kind == "{" || p.kind == stringToken:
		p.addChild(n, p.parseOperand())
		return n
	case p.kind != "(":
		p.fail("function arguments expected")
	case p.line != p.lastLine && p.lastKind == ")": // stored scripts may have a line break after a name
		p.fail("ambiguous syntax (function call x new statement)")
	}
	p.advance()
	for more := p.kind != ")"; more; more = p.accept(",") {
		p.addChild(n, p.parseExpression())
	}
	p.expectClosing(")", "(", n.line)
	return n
}

func (p *parser) parseTable() *node {
	n, line := p.newNode(tableExpr), p.line
	p.advance()
	for more := true; more && p.kind != "}"; more = p.accept(",") || p.accept(";") {
		var key *node
		switch {
		case p.kind == "[":
			key = p.parseBracketed()
		case p.kind == nameToken && p.nextKind() == "=":
			key = p.parseFieldName()
		default:
			p.addChild(n, p.parseExpression())
			continue
		}
		p.expect("=")
		p.addChild(n, p.newNode(pairNode, key, p.parseExpression()))
	}
	p.expectClosing("}", "{", line)
	return n
}

// nextKind returns the kind of the token after the current one.
func (p *parser) nextKind() string {
	ahead := p.lexer
	ahead.advance()
	return ahead.kind
}

// parseFunction parses the parameters and the body of a function that starts at a line.
func (p *parser) parseFunction(line int32, isMethod bool) *node {
	outer, scope, f := p.function, len(p.declared), &functionScope{}
	p.function = f
	parameters := p.newNode(listNode)
	if isMethod {
		p.addChild(parameters, p.newVariable("self"))
	}
	p.expect("(")
	for more := p.kind != ")"; more; more = !f.variadic && p.accept(",") {
		if p.kind == nameToken {
			p.addChild(parameters, p.newVariable(p.expect(nameToken)))
		} else if f.variadic = p.accept("..."); !f.variadic {
			p.fail("<name> or '...' expected")
		}
	}
	p.expect(")")
	if p.declare(parameters.children...); f.variadic {
		arg := p.newVariable("arg")
		p.declare(arg)
		f.arg = arg.variable
	}
	n := p.newNode(functionExpr, parameters, p.parseStatements())
	p.expectClosing("end", "function", line)
	p.closeScope(scope)
	n.function, p.function = f, outer
	return n
}
