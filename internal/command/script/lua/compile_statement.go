package lua

import "slices"

func (c *compiler) compileStatement(n *node) {
	free := c.free
	switch n.kind {
	case localStmt:
		variables := n.children[0].children
		c.bindAll(variables, c.pushExactly(n.children[1], len(variables)))
		free = c.free
	case localFunctionStmt:
		name := n.children[0].children[0]
		c.bind(n, name.variable, c.reserve(1))
		free = c.free
		c.compileAssignment(n, name, n.children[1])
	case blockStmt:
		c.compileStatements(n)
	case callExpr:
		c.pushMany(n, 0)
	case assignStmt:
		c.compileAssignments(n, n.children[0].children, n.children[1])
	case ifStmt:
		c.compileIf(n.children)
	case returnStmt:
		c.compileReturn(n)
	case breakStmt:
		c.emitJump(&c.breaks, n, opJump, true, 0, 0)
	default:
		c.compileLoop(n)
	}
	c.free = free
}

// compileStatements compiles a block, and keeps the registers of its variables.
func (c *compiler) compileStatements(block *node) {
	c.consumeChildren(block, func(n *node, _ bool) { c.compileStatement(n) })
}

func (c *compiler) compileAssignment(at, target, value *node) {
	switch {
	case target.kind == indexExpr:
		x := c.operands(target.children[0], target.children[1], value)
		c.emitStore(at, target, [2]int32(x[:2]), x[2])
	case target.kind == localExpr && !target.variable.captured:
		c.compileInto(value, target.variable.register)
	default:
		c.emitStore(at, target, [2]int32{}, c.operand(value))
	}
}

// compileAssignments evaluates the targets' tables and keys, then the values, and then assigns from the
// right.
func (c *compiler) compileAssignments(at *node, targets []*node, values *node) {
	if len(targets) == 1 && len(values.children) == 1 {
		c.compileAssignment(at, targets[0], values.children[0])
		return
	}
	assigned := map[*variable]int{} // the last index among the targets
	for i, target := range targets {
		assigned[target.variable] = i
	}
	places := make([][2]int32, len(targets))
	pushPlaces := func(late bool) { // as in operands, a local variable is read late, unless it is a later target
		for i, target := range targets {
			for j, n := range target.children {
				if late == (n.kind == localExpr && assigned[n.variable] <= i) {
					places[i][j] = c.push(n)
				}
			}
		}
	}
	pushPlaces(false)
	first := c.pushExactly(values, len(targets))
	pushPlaces(true)
	for i, target := range slices.Backward(targets) {
		c.emitStore(at, target, places[i], first+int32(i))
	}
}

// emitStore assigns an operand. place holds the operands for the table and the key, if the target has them.
func (c *compiler) emitStore(at, target *node, place [2]int32, value int32) {
	switch v := target.variable; {
	case target.kind == indexExpr:
		c.emit(at, opSetIndex, place[0], place[1], value)
		c.nameOperands(target.children[0])
	case target.kind == globalExpr:
		c.emit(at, opSetGlobal, 0, c.constant(stringExpr, target.text), value)
	case target.kind == upvalueExpr:
		c.emit(at, opSetUpvalue, c.upvalue(v), value, 0)
	case v.captured:
		c.emit(at, opSetCell, v.register, value, 0)
	default:
		c.emit(at, opMove, v.register, value, 0)
	}
}

func (c *compiler) compileIf(parts []*node) {
	var done jumpList
	for ; len(parts) >= 2; parts = parts[2:] {
		var otherwise jumpList
		c.compileBranch(parts[0], false, &otherwise)
		if c.compileStatement(parts[1]); len(parts) > 2 {
			c.emitJump(&done, parts[1], opJump, true, 0, 0)
		}
		c.setTarget(otherwise, c.here())
	}
	if len(parts) == 1 {
		c.compileStatement(parts[0])
	}
	c.setTarget(done, c.here())
}

func (c *compiler) compileReturn(n *node) {
	first, values := c.free, n.children
	if len(values) == 1 && values[0].kind == localExpr {
		c.emit(n, opReturn, c.operand(values[0]), 1, 0)
		return
	}
	count := c.pushAll(values, first)
	if len(values) == 1 && values[0].kind == callExpr {
		c.last().op = opTailCall
	}
	c.emit(n, opReturn, first, count, 0)
}

func (c *compiler) compileLoop(n *node) {
	outer, start := c.breaks, c.here()
	c.breaks = 0
	switch n.kind {
	case whileStmt:
		c.compileBranch(n.children[0], false, &c.breaks)
		c.compileStatements(n.children[1])
		c.emit(n, opJump, start, 0, 0)
	case repeatStmt:
		var again jumpList
		c.compileStatements(n.children[0])
		c.compileBranch(n.children[1], false, &again)
		c.setTarget(again, start)
	case numericForStmt:
		c.compileFor(n, opForPrepare, opForLoop)
	case genericForStmt:
		c.compileFor(n, opJump, opIterate)
		c.nameOperands(&node{kind: localExpr, text: "(for generator)"})
	}
	c.setTarget(c.breaks, c.here())
	c.breaks = outer
}

// compileFor compiles a loop that has three hidden registers before its variables, and its test at the end.
func (c *compiler) compileFor(n *node, enter, advance opcode) {
	variables, state := n.children[0].children, c.pushExactly(n.children[1], 3)
	if advance == opIterate { // it calls a copy of the hidden registers
		c.free = c.reserve(3)
	}
	var test jumpList
	c.emitJump(&test, n, enter, true, state, 0)
	body := c.here()
	c.bindAll(variables, c.reserve(len(variables)))
	c.compileStatements(n.children[2])
	c.setTarget(test, c.here())
	c.emit(n, advance, body, state, int32(len(variables)))
}
