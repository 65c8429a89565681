package lua

// maxSyntaxDepth limits the nesting of blocks and expressions.
const maxSyntaxDepth = 250

const errSyntaxDepth = "chunk has too many syntax levels"

// parser builds a syntax tree by recursive descent, and resolves names to variables.
type parser struct {
	lexer
	function *functionScope
	visible  map[string]*variable
	declared []*variable // those in scope, oldest first
	depth    int
}

// parse returns a chunk as a function expression, or raises an error.
func (vm *VM) parse(source, chunk string) *node {
	p := parser{
		lexer:    lexer{vm: vm, source: source, chunk: chunk, line: 1},
		function: &functionScope{variadic: true}, visible: map[string]*variable{},
	}
	p.advance()
	n := p.newNode(functionExpr, p.newNode(listNode), p.parseBlock())
	n.function = p.function
	p.expect(endToken)
	return n
}

func (p *parser) newNode(kind nodeKind, children ...*node) *node {
	p.vm.ChargeBytes(sizeOf[node]() + sliceSize(children))
	return &node{kind: kind, line: p.lastLine, children: children}
}

func (p *parser) newTextNode(kind nodeKind, text string, children ...*node) *node {
	n := p.newNode(kind, children...)
	n.text = text
	return n
}

func (p *parser) addChild(to, child *node) { to.children = append(grow(p.vm, to.children, 1), child) }

// accept consumes the token if it is of this kind.
func (p *parser) accept(kind string) bool {
	if p.kind != kind {
		return false
	}
	p.advance()
	return true
}

// expect consumes a token of this kind, and returns its text.
func (p *parser) expect(kind string) string {
	text := p.text
	if !p.accept(kind) {
		p.fail("'%s' expected", kind)
	}
	return text
}

func (p *parser) expectClosing(kind, opening string, line int32) {
	if p.kind != kind && line != p.line {
		p.fail("'%s' expected (to close '%s' at line %d)", kind, opening, line)
	}
	p.expect(kind)
}

func (p *parser) descend() {
	if p.depth++; p.depth > maxSyntaxDepth {
		p.vm.failSyntax(p.chunk, p.line, errSyntaxDepth)
	}
	p.vm.ChargeRecursion(p.depth)
}

// newVariable returns a variable that is not in scope yet.
func (p *parser) newVariable(name string) *node {
	p.vm.ChargeBytes(sizeOf[variable]() + mapEntryBytes)
	n := p.newTextNode(localExpr, name)
	n.variable = &variable{name: name, owner: p.function}
	return n
}

func (p *parser) declare(variables ...*node) {
	for _, n := range variables {
		v := n.variable
		v.shadowed, p.visible[v.name], p.declared = p.visible[v.name], v, append(p.declared, v)
	}
}

// closeScope ends the scope of all but the first n variables.
func (p *parser) closeScope(n int) {
	for i := len(p.declared) - 1; i >= n; i-- {
		p.visible[p.declared[i].name] = p.declared[i].shadowed
	}
	p.declared = p.declared[:n]
}

func (p *parser) atBlockEnd() bool {
	return p.kind == "end" || p.kind == "else" || p.kind == "elseif" || p.kind == "until" || p.kind == endToken
}

// parseBlock parses statements in a scope that starts with the given variables.
func (p *parser) parseBlock(variables ...*node) *node {
	scope := len(p.declared)
	p.declare(variables...)
	block := p.parseStatements()
	p.closeScope(scope)
	return block
}

func (p *parser) parseStatements() *node {
	p.descend()
	block := p.newNode(blockStmt)
	for last := false; !last && !p.atBlockEnd(); p.accept(";") {
		if p.kind != ";" { // stored scripts may have empty statements
			last = p.kind == "return" || p.kind == "break"
			p.addChild(block, p.parseStatement())
		}
	}
	p.depth--
	return block
}

func (p *parser) parseStatement() (n *node) {
	opening, line := p.kind, p.line
	switch {
	case p.accept("if"):
		n = p.parseIf()
	case p.accept("while"):
		n = p.newNode(whileStmt, p.parseExpression(), p.parseLoopBody())
	case p.accept("for"):
		n = p.parseFor()
	case p.accept("do"):
		n = p.parseBlock()
	case p.accept("repeat"):
		return p.parseRepeat(line)
	case p.accept("function"):
		return p.parseFunctionStatement(line)
	case p.accept("local"):
		return p.parseLocal()
	case p.accept("return"):
		if p.atBlockEnd() || p.kind == ";" {
			return p.newNode(returnStmt)
		}
		return p.newNode(returnStmt, p.parseExpressions().children...)
	case p.accept("break"):
		if p.function.loops == 0 {
			p.fail("no loop to break")
		}
		return p.newNode(breakStmt)
	default:
		return p.parseCallOrAssignment()
	}
	p.expectClosing("end", opening, line)
	return n
}

func (p *parser) parseIf() *node {
	n := p.newNode(ifStmt)
	for more := true; more; more = p.accept("elseif") {
		p.addChild(n, p.parseExpression())
		p.expect("then")
		p.addChild(n, p.parseBlock())
	}
	if p.accept("else") {
		p.addChild(n, p.parseBlock())
	}
	return n
}

func (p *parser) parseLoopBody(variables ...*node) *node {
	p.expect("do")
	p.function.loops++
	body := p.parseBlock(variables...)
	p.function.loops--
	return body
}

// parseRepeat parses a loop whose condition sees the variables of its body.
func (p *parser) parseRepeat(line int32) *node {
	scope := len(p.declared)
	p.function.loops++
	body := p.parseStatements()
	p.function.loops--
	p.expectClosing("until", "repeat", line)
	n := p.newNode(repeatStmt, body, p.parseExpression())
	p.closeScope(scope)
	return n
}

func (p *parser) parseVariables() *node {
	list := p.newNode(listNode, p.newVariable(p.expect(nameToken)))
	for p.accept(",") {
		p.addChild(list, p.newVariable(p.expect(nameToken)))
	}
	return list
}

func (p *parser) parseFor() *node {
	variables := p.parseVariables()
	n := p.newNode(genericForStmt, variables)
	switch {
	case len(variables.children) > 1 || p.kind == "in":
		p.expect("in")
		n.line = p.line
		p.addChild(n, p.parseExpressions())
	case p.accept("="):
		first := p.parseExpression()
		p.expect(",")
		last, step := p.parseExpression(), p.newTextNode(literalExpr, "1")
		if p.accept(",") {
			step = p.parseExpression()
		}
		n.kind, n.line = numericForStmt, p.line
		p.addChild(n, p.newNode(listNode, first, last, step))
	default:
		p.fail("'=' or 'in' expected")
	}
	p.addChild(n, p.parseLoopBody(variables.children...))
	return n
}

func (p *parser) parseLocal() *node {
	if p.accept("function") {
		name := p.newVariable(p.expect(nameToken))
		p.declare(name)
		return p.newNode(localFunctionStmt, p.newNode(listNode, name), p.parseFunction(p.line, false))
	}
	variables, values := p.parseVariables(), &node{kind: listNode}
	if p.accept("=") {
		values = p.parseExpressions()
	}
	p.declare(variables.children...)
	return p.newNode(localStmt, variables, values)
}

// parseFunctionStatement parses "function a.b:c() … end" as an assignment.
func (p *parser) parseFunctionStatement(line int32) *node {
	target, isMethod := p.parseName(), false
	for !isMethod && (p.accept(".") || p.accept(":")) {
		isMethod = p.lastKind == ":"
		target = p.newNode(indexExpr, target, p.parseFieldName())
	}
	n := p.newNode(assignStmt, p.newNode(listNode, target), p.newNode(listNode, p.parseFunction(line, isMethod)))
	n.line = line
	return n
}

func (p *parser) parseCallOrAssignment() *node {
	n := p.parseSuffixed()
	if n.kind == callExpr {
		return n
	}
	targets := p.newNode(listNode, n)
	for {
		if n.kind == callExpr || n.kind == parenExpr {
			p.fail("syntax error")
		}
		if !p.accept(",") {
			p.expect("=")
			return p.newNode(assignStmt, targets, p.parseExpressions())
		}
		n = p.parseSuffixed()
		p.addChild(targets, n)
	}
}
