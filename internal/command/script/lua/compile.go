package lua

import "errors"

const (
	// maxTreeDepth limits the recursion over a syntax tree. A chain such as a + b + c is as deep as it is long.
	maxTreeDepth = 5000
	// mapEntryBytes is the charge for an entry in one of the compiler's maps.
	mapEntryBytes = 96
)

// Compile compiles a program, in bounded time and maxBytes of memory. positions may be nil; see UsesOnlyKeys.
func Compile(source, chunk string, positions KeyPositions, maxBytes int) (p *Program, err error) {
	vm := &VM{}
	meter := &fixedMeter{vm, maxBytes}
	vm.Init(meter, 0)
	var raised *Error
	limit := vm.CatchLimit(func() {
		raised = vm.try(func() {
			tree := vm.parse(source, chunk)
			onlyKeys := positions != nil && usesOnlyKeys(tree, positions)
			p = vm.compile(tree, source, chunk, meter.raiseLimit)
			p.onlyKeys = onlyKeys
		})
	})
	if limit == MeterLimit && meter.maxBytes < MaxFixedBytes {
		return nil, errors.New("the code is too large to compile within the router's memory limit; pass data as arguments")
	}
	if limit != "" {
		return nil, errors.New("the code is too large to compile; pass data as arguments")
	}
	if raised != nil {
		text, _ := raised.Value.Str()
		return nil, errors.New(text)
	}
	p.mark, p.main.mark = exempt, exempt
	for _, v := range p.constants {
		if s, ok := v.o.(*str); ok {
			s.share()
			p.bytes += stringBytes + heapSize(len(s.s))
		}
	}
	return p, nil
}

// compilation is the state that the functions of a program share while they are compiled.
type compilation struct {
	vm        *VM
	program   *Program
	constants map[constantKey]int32
	depth     int
	onFreed   func(bytes int) // takes the memory of each compiled part of the tree
}

type constantKey struct {
	kind nodeKind
	text string
}

// compiler compiles one function. It allocates registers as a stack: variables first, temporaries above.
type compiler struct {
	*compilation
	outer    *compiler
	scope    *functionScope
	code     *prototype
	upvalues map[*variable]int32
	free     int32    // the first unused register
	breaks   jumpList // out of the innermost loop
}

// compile consumes the tree, so that the code can take its memory.
func (vm *VM) compile(tree *node, source, chunk string, onFreed func(bytes int)) *Program {
	// Names refer to the source, which may be half of the string that it keeps in memory.
	p := &Program{chunk: chunk, bytes: containerSize[Program]() + 2*heapSize(len(source)+len(chunk))}
	root := compiler{compilation: &compilation{vm: vm, program: p, constants: map[constantKey]int32{}, onFreed: onFreed}}
	p.main = function{object: vm.newObject(), code: root.compileFunction(tree)}
	p.bytes += sliceSize(p.constants)
	return p
}

func (c *compiler) compileFunction(n *node) *prototype {
	c.vm.ChargeBytes(heapSize(sizeOf[prototype]()))
	parameters, scope := n.children[0].children, n.function
	code := &prototype{program: c.program, parameters: len(parameters), variadic: scope.variadic}
	inner := &compiler{compilation: c.compilation, outer: c, scope: scope, code: code, upvalues: map[*variable]int32{}}
	inner.bindAll(parameters, inner.reserve(len(parameters)))
	if scope.arg != nil && scope.arg.used {
		op, r := opArgTable, inner.reserve(1)
		if scope.usesVarargs {
			op = opNil
		}
		inner.emit(n, op, r, 1, 0)
		inner.bind(n, scope.arg, r)
	}
	inner.compileStatement(n.children[1])
	inner.emit(n, opReturn, 0, 0, 0)
	c.program.bytes += heapSize(sizeOf[prototype]()) + sliceSize(code.instructions) + sliceSize(code.lines) +
		sliceSize(code.names) + sliceSize(code.inner) + sliceSize(code.captures)
	return code
}

// consumeChildren compiles the children of a node in order, and frees each when it is done.
func (c *compiler) consumeChildren(parent *node, compileChild func(child *node, isLast bool)) {
	children := parent.children
	parent.children = nil
	for i, child := range children {
		compileChild(child, i == len(children)-1)
		children[i] = nil
		child.walk(func(n *node) { c.onFreed(n.size()) })
	}
}

// descend enters a level of the tree. The caller decrements depth when it leaves.
func (c *compiler) descend(n *node) {
	if c.depth++; c.depth > maxTreeDepth {
		c.vm.failSyntax(c.program.chunk, n.line, errSyntaxDepth)
	}
	c.vm.ChargeRecursion(2 * c.depth)
}

// reserve allocates n registers, and returns the first.
func (c *compiler) reserve(n int) int32 {
	c.free += int32(n)
	c.code.registers = max(c.code.registers, int(c.free))
	return c.free - int32(n)
}

// bind starts the life of a variable whose first value is in a register.
func (c *compiler) bind(at *node, v *variable, register int32) {
	if v.register = register; v.captured {
		c.emit(at, opNewCell, register, 0, 0)
	}
}

func (c *compiler) bindAll(variables []*node, first int32) {
	for i, n := range variables {
		c.bind(n, n.variable, first+int32(i))
	}
}

// upvalue returns the index under which the function captures a variable.
func (c *compiler) upvalue(v *variable) int32 {
	i, ok := c.upvalues[v]
	if !ok {
		from := v.register
		if v.owner != c.outer.scope {
			from = ^c.outer.upvalue(v)
		}
		c.vm.ChargeBytes(mapEntryBytes)
		i = int32(len(c.code.captures))
		c.upvalues[v], c.code.captures = i, append(c.code.captures, from)
	}
	return i
}

// constant returns the operand for a literalExpr or a stringExpr.
func (c *compiler) constant(kind nodeKind, text string) int32 {
	key, p := constantKey{kind, text}, c.program
	if i, ok := c.constants[key]; ok {
		return i
	}
	var v Value
	switch {
	case kind == stringExpr:
		v = c.vm.String(text)
	case text == "true" || text == "false":
		v = Bool(text == "true")
	case text != "nil":
		n, _ := ParseNumber(text)
		v = Number(n)
	}
	c.vm.ChargeBytes(mapEntryBytes)
	i := ^int32(len(p.constants))
	c.constants[key], p.constants = i, append(grow(c.vm, p.constants, 1), v)
	return i
}

// here returns the index of the next instruction.
func (c *compiler) here() int32 { return int32(len(c.code.instructions)) }

func (c *compiler) last() *instruction { return &c.code.instructions[c.here()-1] }

// emit adds an instruction on the line of a node.
func (c *compiler) emit(at *node, op opcode, a, b, third int32) {
	c.vm.Work(2)
	c.code.instructions = append(grow(c.vm, c.code.instructions, 1), instruction{op: op, a: a, b: b, c: third})
	c.code.lines = append(grow(c.vm, c.code.lines, 1), at.line)
}

// nameOperands records the expressions from which the operands of the last instruction come.
func (c *compiler) nameOperands(operands ...*node) {
	for i, n := range operands {
		n = n.withoutParens()
		if n.kind < localExpr || n.kind > methodExpr {
			continue
		}
		name := n.text
		if n.kind == indexExpr {
			name = "?"
			if key := n.children[1].withoutParens(); key.kind == stringExpr {
				name, _ = c.program.constants[^c.constant(stringExpr, key.text)].Str()
			}
		}
		c.code.names = append(grow(c.vm, c.code.names, 1), operandName{c.here() - 1, int16(i), n.kind, name})
	}
}

// jumpList holds jumps whose common target is not known yet. It is 1 + the index of the last, whose operand a
// holds the rest of the list, or 0.
type jumpList int32

// emitJump adds an instruction that jumps, and puts it on a list.
func (c *compiler) emitJump(list *jumpList, at *node, op opcode, when bool, left, right int32) {
	c.emit(at, op, int32(*list), left, right)
	c.last().when, *list = when, jumpList(c.here())
}

func (c *compiler) setTarget(list jumpList, target int32) {
	for list != 0 {
		in := &c.code.instructions[list-1]
		list, in.a = jumpList(in.a), target
	}
}
