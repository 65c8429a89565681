package lua

const (
	maxFieldBytes = 64 // of a key for opGetField, which does not count the time to compare it
	elementBatch  = 50 // values of a constructor that one instruction stores, as in Lua 5.1
)

var (
	unaryOpcodes      = map[string]opcode{"-": opNegate, "not": opNot, "#": opLength}
	arithmeticOpcodes = map[string]opcode{"+": opAdd, "-": opSubtract, "*": opMultiply, "/": opDivide, "%": opModulo, "^": opPower}
	comparisonOpcodes = map[string]opcode{"==": opEqual, "~=": opEqual, "<": opLess, ">": opLess, "<=": opLessEqual, ">=": opLessEqual}
)

func (n *node) isLogical() bool { return n.is(binaryExpr, "and") || n.is(binaryExpr, "or") }

func (n *node) isComparison() bool {
	return n.kind == binaryExpr && precedence(n.text) == precedence("==")
}

// push compiles an expression whose value goes to a new register, and returns that.
func (c *compiler) push(n *node) int32 {
	c.compileInto(n, c.free)
	return c.reserve(1)
}

// compileInto compiles an expression whose value goes to a variable's register, or to the first unused one. A
// variable keeps its old value until the new one is complete.
func (c *compiler) compileInto(n *node, to int32) {
	c.descend(n)
	free := c.free
	switch n = n.withoutParens(); {
	case to != free && (n.yieldsMany() || n.kind == tableExpr || n.isLogical()):
		c.emit(n, opMove, to, c.push(n), 0)
	case n.yieldsMany():
		c.pushMany(n, 1)
	case n.kind == tableExpr:
		c.pushTable(n)
	case n.isLogical():
		var done jumpList
		c.compileInto(n.children[0], to)
		c.emitJump(&done, n, opTest, n.text == "or", to, 0)
		c.compileInto(n.children[1], to)
		c.setTarget(done, c.here())
	case n.isComparison():
		var holds jumpList
		c.compileBranch(n, true, &holds)
		c.emit(n, opMove, to, c.constant(literalExpr, "false"), 0)
		c.emit(n, opJump, c.here()+2, 0, 0)
		c.setTarget(holds, c.here())
		c.emit(n, opMove, to, c.constant(literalExpr, "true"), 0)
	case n.is(binaryExpr, ".."):
		c.compileConcat(n, to)
	default:
		c.compileOperation(n, to)
	}
	c.free = free
	c.depth--
}

// compileOperation compiles an expression that is one instruction after its operands.
func (c *compiler) compileOperation(n *node, to int32) {
	switch n.kind {
	case literalExpr, stringExpr:
		c.emit(n, opMove, to, c.constant(n.kind, n.text), 0)
	case localExpr:
		if c.emit(n, opMove, to, n.variable.register, 0); n.variable.captured {
			c.last().op = opGetCell
		}
	case upvalueExpr:
		c.emit(n, opGetUpvalue, to, c.upvalue(n.variable), 0)
	case globalExpr:
		c.emit(n, opGetGlobal, to, c.constant(stringExpr, n.text), 0)
	case functionExpr:
		c.code.inner = append(grow(c.vm, c.code.inner, 1), c.compileFunction(n))
		c.emit(n, opClosure, to, int32(len(c.code.inner)-1), 0)
	case indexExpr:
		x, key := c.operands(n.children...), n.children[1]
		if c.emit(n, opGetIndex, to, x[0], x[1]); key.kind == stringExpr && len(key.text) <= maxFieldBytes {
			c.last().op = opGetField
		}
		c.nameOperands(n.children[0])
	case unaryExpr:
		x := c.operand(n.children[0])
		c.emit(n, unaryOpcodes[n.text], to, x, x)
		c.nameOperands(n.children...)
	case binaryExpr:
		x := c.operands(n.children...)
		c.emit(n, arithmeticOpcodes[n.text], to, x[0], x[1])
		c.nameOperands(n.children...)
	}
}

// operand returns the constant or register that has the value of an expression.
func (c *compiler) operand(n *node) int32 {
	switch n = n.withoutParens(); {
	case n.kind == literalExpr || n.kind == stringExpr:
		return c.constant(n.kind, n.text)
	case n.kind == localExpr && !n.variable.captured:
		return n.variable.register
	}
	return c.push(n)
}

// operands compiles the operands of one instruction. As in Lua 5.1, it reads local variables last: in
// t[n] = f(), the function may change n.
func (c *compiler) operands(list ...*node) (x [3]int32) {
	for _, locals := range [...]bool{false, true} {
		for i, n := range list {
			if (n.withoutParens().kind == localExpr) == locals {
				x[i] = c.operand(n)
			}
		}
	}
	return x
}

func (c *compiler) compileConcat(n *node, to int32) {
	var parts []*node
	rest, first := n, c.free
	for ; rest.is(binaryExpr, ".."); rest = rest.children[1].withoutParens() {
		parts = append(parts, rest.children[0])
	}
	parts = append(parts, rest)
	for _, part := range parts {
		c.push(part)
	}
	c.emit(n, opConcat, to, first, int32(len(parts)))
	c.nameOperands(parts...)
}

// compileBranch compiles a condition that jumps if its truth is when, and adds the jumps to a list.
func (c *compiler) compileBranch(n *node, when bool, list *jumpList) {
	c.descend(n)
	free := c.free
	switch n = n.withoutParens(); {
	case n.is(unaryExpr, "not"):
		c.compileBranch(n.children[0], !when, list)
	case n.isLogical():
		var skip jumpList
		if decisive := n.text == "or"; decisive == when {
			c.compileBranch(n.children[0], decisive, list)
		} else {
			c.compileBranch(n.children[0], decisive, &skip)
		}
		c.compileBranch(n.children[1], when, list)
		c.setTarget(skip, c.here())
	case n.isComparison():
		x := c.operands(n.children...)
		if n.text[0] == '>' {
			x[0], x[1] = x[1], x[0]
		}
		c.emitJump(list, n, comparisonOpcodes[n.text], when != (n.text == "~="), x[0], x[1])
	default:
		c.emitJump(list, n, opTest, when, c.operand(n), 0)
	}
	c.free = free
	c.depth--
}

// pushMany compiles a call or "...", whose wanted values go to new registers.
func (c *compiler) pushMany(n *node, wanted int32) {
	first := c.free
	if n.kind == varargExpr {
		c.emit(n, opVarargs, c.reserve(1), 0, wanted)
	} else {
		fn := n.children[0]
		if fn.kind == methodExpr {
			c.emit(fn, opMethod, first, c.operand(fn.children[0]), c.constant(stringExpr, fn.text))
			c.nameOperands(fn.children[0])
			c.free = first
			c.reserve(2)
		} else {
			c.push(fn)
		}
		c.emit(n, opCall, first, c.pushAll(n.children[1:], first+1), wanted)
		c.nameOperands(fn)
	}
	c.free = first
	c.reserve(max(0, int(wanted)))
}

// pushAll pushes all values of a list. It returns the number of values from the register first on, or many.
func (c *compiler) pushAll(list []*node, first int32) int32 {
	for i, n := range list {
		if i == len(list)-1 && n.yieldsMany() {
			c.pushMany(n, many)
			return many
		}
		c.push(n)
	}
	return c.free - first
}

// pushExactly pushes the values of a list, truncated or padded to a number, and returns the first register.
func (c *compiler) pushExactly(list *node, wanted int) int32 {
	first, end := c.free, c.free+int32(wanted)
	for i, n := range list.children {
		if i == len(list.children)-1 && n.yieldsMany() {
			c.pushMany(n, max(0, end-c.free))
		} else {
			c.push(n)
		}
	}
	if missing := end - c.free; missing > 0 {
		c.emit(list, opNil, c.reserve(int(missing)), missing, 0)
	}
	c.free = end
	return first
}

func (c *compiler) pushTable(n *node) {
	t, start := c.reserve(1), c.here()
	c.emit(n, opNewTable, t, 0, 0)
	var elements, stored, pairs int32
	c.consumeChildren(n, func(item *node, last bool) {
		pending := elements - stored
		switch free := c.free; {
		case item.kind == pairNode:
			x := c.operands(item.children...)
			c.emit(item, opSetIndex, t, x[0], x[1])
			c.free, pairs = free, pairs+1
		case last && item.yieldsMany():
			c.pushMany(item, many)
			pending = many
		default:
			c.push(item)
			elements, pending = elements+1, pending+1
		}
		if pending == elementBatch || last && pending != 0 {
			c.emit(item, opSetElements, t, pending, stored)
			c.free, stored = t+1, elements
		}
	})
	c.code.instructions[start].b, c.code.instructions[start].c = elements, pairs
}
