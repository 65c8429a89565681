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
	main    *code
	globals map[string]Value
}

// maxDepth is how deep a program's syntax may be nested.
const maxDepth = 200

// code is a compiled function.
type code struct {
	chunk    string // the name of the program: see shown
	line     int
	params   int
	variadic bool
	locals   int         // places that its variables need
	vars     []*variable // its parameters
	depth    int         // how deep its syntax is nested
	ups      []upvalue   // variables of outer functions that it uses
	body     func(f *frame) signal
}

// variable is a local variable, as the compiler sees it.
type variable struct {
	name   string
	place  int  // in frame.locals
	shared bool // an inner function uses it too, so that the place has a *cell
}

// upvalue says where a new function finds a variable of the function around it.
type upvalue struct {
	name  string
	local bool // it is a local variable of that one; else that one has it from further out
	index int
}

// compiler compiles one function.
type compiler struct {
	outer  *compiler
	code   *code
	global map[string]Value
	scope  []*variable
	depth  int
	loops  int // how many are around the present statement
	nodes  int // operations that were compiled: see cost
}

// Compile compiles a program. The variables in globals are all that it has besides its own, and it
// can't change them. A chunk's name begins with @ or =, else it is a piece of the source. The error's
// text is worded like those of Lua, as far as the parser knows.
func Compile(source, chunk string, globals map[string]Value) (p *Program, err error) {
	tree, err := parse.Parse(strings.NewReader(source), "")
	if err != nil {
		return nil, syntaxError(err, shown(chunk), strings.Count(source, "\n")+1)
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
	c := &compiler{code: &code{chunk: chunk, line: 1, variadic: true}, global: globals}
	c.function(tree)
	return &Program{c.code, globals}, nil
}

// shown is how error messages name a chunk: in short, as C does.
func shown(chunk string) string {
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
	panic(compileError(fmt.Sprintf("%s:%d: ", shown(c.code.chunk), n.Line()) + fmt.Sprintf(format, args...)))
}

// enter goes one level deeper into the syntax. leave goes back.
func (c *compiler) enter(n ast.PositionHolder) {
	c.nodes++
	c.depth++
	c.code.depth = max(c.code.depth, c.depth)
	if c.depth > maxDepth {
		c.fail(n, "chunk has too many syntax levels")
	}
}

func (c *compiler) leave() { c.depth-- }

// cost compiles with do, and returns how many operations that were.
func (c *compiler) cost(do func()) int {
	before := c.nodes
	do()
	return c.nodes - before
}

func (c *compiler) function(body []ast.Stmt) {
	run := c.block(body)
	c.code.body = run
}

// declare makes a local variable. It is known from here to the end of the block.
func (c *compiler) declare(name string) *variable {
	v := &variable{name: name, place: len(c.scope)}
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

// up returns the index of an outer function's variable in code.ups, or -1 if there is none.
func (c *compiler) up(name string) int {
	for i, u := range c.code.ups {
		if u.name == name {
			return i
		}
	}
	if c.outer == nil {
		return -1
	}
	u := upvalue{name: name}
	if v := c.outer.local(name); v != nil {
		v.shared, u.local, u.index = true, true, v.place
	} else if u.index = c.outer.up(name); u.index < 0 {
		return -1
	}
	c.code.ups = append(c.code.ups, u)
	return len(c.code.ups) - 1
}

// set gives a variable its first value.
func (v *variable) set(f *frame, value Value) {
	if v.shared {
		f.locals[v.place] = &cell{value}
	} else {
		f.locals[v.place] = value
	}
}

// lambda compiles a function expression.
func (c *compiler) lambda(n *ast.FunctionExpr, self bool) func(f *frame) Value {
	inner := &compiler{outer: c, code: &code{chunk: c.code.chunk, line: n.Line(), variadic: n.ParList.HasVargs}, global: c.global, depth: c.depth}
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
		f.vm.Take(callBytes)
		fn := &function{code: done, ups: make([]*cell, len(done.ups))}
		for i, u := range done.ups {
			if u.local {
				fn.ups[i] = f.locals[u.index].(*cell)
			} else {
				fn.ups[i] = f.ups[u.index]
			}
		}
		return fn
	}
}
