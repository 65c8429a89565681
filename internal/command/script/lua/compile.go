package lua

import (
	"errors"
	"fmt"
	"strings"

	"github.com/yuin/gopher-lua/ast"
	"github.com/yuin/gopher-lua/parse"
)

// Program is a compiled program. Any number of VMs may run it.
type Program struct {
	main    *prototype
	globals map[string]Value
}

// maxDepth is the maximum nesting depth of a program's syntax.
const maxDepth = 200

// prototype is a compiled function, shared by all its closures.
type prototype struct {
	chunk    string // chunk name; see chunkID
	line     int
	params   int
	variadic bool
	locals   int         // number of local variable slots
	vars     []*variable // parameters
	depth    int         // maximum nesting depth of its syntax
	upvalues []upvalue   // variables captured from enclosing functions
	body     func(f *frame) signal
}

// variable is a local variable, as the compiler sees it.
type variable struct {
	name     string
	slot     int  // index in frame.locals
	captured bool // captured by an inner function, so the slot holds a *cell
}

// upvalue describes where a new closure finds a captured variable in the enclosing function.
type upvalue struct {
	name  string
	local bool // true for a local of the enclosing function, false for one of its upvalues
	index int
}

// compiler compiles one function.
type compiler struct {
	outer  *compiler
	code   *prototype
	global map[string]Value
	scope  []*variable
	depth  int
	loops  int // number of loops around the current statement
	nodes  int // number of operations compiled so far; see measureCost
}

// Compile compiles a program with the given read-only globals. A chunk name starts with @ or =; otherwise
// it is treated as source text. Errors are worded as in Lua, as far as the parser allows.
func Compile(source, chunk string, globals map[string]Value) (p *Program, err error) {
	tree, err := parse.Parse(strings.NewReader(source), "")
	if err != nil {
		return nil, syntaxError(err, chunkID(chunk), strings.Count(source, "\n")+1)
	}
	defer func() {
		switch e := recover().(type) {
		case nil:
		case compileError:
			p, err = nil, errors.New(string(e))
		default:
			panic(e)
		}
	}()
	c := &compiler{code: &prototype{chunk: chunk, line: 1, variadic: true}, global: globals}
	c.function(tree)
	return &Program{c.code, globals}, nil
}

// chunkID returns the abbreviated chunk name used in error messages, as in the reference implementation.
func chunkID(chunk string) string {
	if chunk != "" && (chunk[0] == '@' || chunk[0] == '=') {
		return chunk[1:min(len(chunk), 60)]
	}
	line := chunk[:min(len(chunk), 43)]
	if end := strings.IndexAny(line, "\r\n"); end >= 0 {
		line = line[:end]
	}
	if len(line) < len(chunk) {
		line += "..."
	}
	return `[string "` + line + `"]`
}

func syntaxError(err error, chunk string, last int) error {
	var e *parse.Error
	if !errors.As(err, &e) {
		return err
	}
	if e.Pos.Line == parse.EOF {
		return fmt.Errorf("%s:%d: %s near '<eof>'", chunk, last, e.Message)
	}
	return fmt.Errorf("%s:%d: %s near '%s'", chunk, e.Pos.Line, e.Message, e.Token)
}

type compileError string

func (c *compiler) fail(n ast.PositionHolder, format string, args ...any) {
	panic(compileError(fmt.Sprintf("%s:%d: ", chunkID(c.code.chunk), n.Line()) + fmt.Sprintf(format, args...)))
}

// enter descends one level in the syntax tree, and must be paired with leave.
func (c *compiler) enter(n ast.PositionHolder) {
	c.nodes++
	c.depth++
	c.code.depth = max(c.code.depth, c.depth)
	if c.depth > maxDepth {
		c.fail(n, "chunk has too many syntax levels")
	}
}

func (c *compiler) leave() { c.depth-- }

// measureCost calls do and returns the number of operations that it compiled.
func (c *compiler) measureCost(do func()) int {
	before := c.nodes
	do()
	return c.nodes - before
}

func (c *compiler) function(body []ast.Stmt) {
	run := c.block(body)
	c.code.body = run
}

// declare adds a local variable, which is in scope until the end of the block.
func (c *compiler) declare(name string) *variable {
	v := &variable{name: name, slot: len(c.scope)}
	c.scope = append(c.scope, v)
	c.code.locals = max(c.code.locals, len(c.scope))
	return v
}

func (c *compiler) local(name string) *variable {
	for i := len(c.scope) - 1; i >= 0; i-- {
		if c.scope[i].name == name {
			return c.scope[i]
		}
	}
	return nil
}

// resolveUpvalue returns the index in prototype.upvalues of an enclosing function's variable, adding it if
// needed. It returns -1 if there is no such variable.
func (c *compiler) resolveUpvalue(name string) int {
	for i, u := range c.code.upvalues {
		if u.name == name {
			return i
		}
	}
	if c.outer == nil {
		return -1
	}
	u := upvalue{name: name}
	if v := c.outer.local(name); v != nil {
		v.captured, u.local, u.index = true, true, v.slot
	} else if u.index = c.outer.resolveUpvalue(name); u.index < 0 {
		return -1
	}
	c.code.upvalues = append(c.code.upvalues, u)
	return len(c.code.upvalues) - 1
}

// initialize creates a new instance of the variable with the given value.
func (v *variable) initialize(f *frame, o operand) {
	if v.captured {
		o = newCell(o)
	}
	f.locals[v.slot] = o
}

func newCell(o operand) operand { return operand{v: &cell{o.value()}} }

// functionExpr compiles a function expression.
func (c *compiler) functionExpr(n *ast.FunctionExpr, self bool) func(f *frame) Value {
	inner := &compiler{outer: c, code: &prototype{chunk: c.code.chunk, line: n.Line(), variadic: n.ParList.HasVargs}, global: c.global, depth: c.depth}
	names := n.ParList.Names
	if self {
		names = append([]string{"self"}, names...)
	}
	for _, name := range names {
		inner.code.vars = append(inner.code.vars, inner.declare(name))
	}
	inner.code.params = len(names)
	inner.function(n.Stmts)
	inner.code.depth -= c.depth
	done := inner.code
	return func(f *frame) Value {
		f.vm.ChargeBytes(callBytes)
		fn := &function{code: done, upvalues: make([]*cell, len(done.upvalues))}
		for i, u := range done.upvalues {
			if u.local {
				fn.upvalues[i] = f.locals[u.index].v.(*cell)
			} else {
				fn.upvalues[i] = f.upvalues[u.index]
			}
		}
		return fn
	}
}
