package lua

import (
	"fmt"
	"strconv"
)

// Limits are what a run may take.
type Limits struct {
	Steps int64 // operations
	Bytes int64 // memory that it asks for, whether it still needs that or not
}

// The sizes that are counted for what a program makes, in bytes.
const (
	tableBytes = 128
	entryBytes = 192
	callBytes  = 128
)

// throwSteps is how many operations an error counts as.
const throwSteps = 10

// maxNesting limits how deep calls and expressions may be nested together. Each level takes some
// hundred bytes of Go's stack.
const maxNesting = 40_000

// VM is one run of a program.
type VM struct {
	left    Limits
	frame   *frame // the Lua function that runs
	nesting int
	thrown  *Error   // the error that is looking for a Try
	one     [1]Value // see One

	Keys, Argv *Table // the globals KEYS and ARGV
	globals    map[string]Value
	Host       any // what builtins of the caller need to know
	random     uint64
}

// NewVM returns a VM for one run. seed decides what math.random answers.
func NewVM(limits Limits, seed uint64) *VM { return &VM{left: limits, random: seed} }

// Left is what a run may still take.
func (vm *VM) Left() Limits { return vm.left }

// Error is an error of a running program. Value is what was thrown, mostly a string.
type Error struct {
	Value Value
	Chunk string // where it was thrown
	Line  int
}

// exhausted says which limit was reached. A program can't catch it: see Within.
type exhausted string

// Spend counts operations against the limit.
func (vm *VM) Spend(steps int) {
	if vm.left.Steps -= int64(steps); vm.left.Steps < 0 {
		panic(exhausted("operations"))
	}
}

// Take counts memory against the limit, before it is taken. To fill it takes time too.
func (vm *VM) Take(bytes int) {
	if vm.left.Bytes -= int64(bytes); vm.left.Bytes < 0 || bytes < 0 {
		panic(exhausted("bytes"))
	}
	vm.Spend(bytes / 32)
}

// String counts the bytes of a new string.
func (vm *VM) String(s string) string {
	vm.Take(len(s) + 16)
	return s
}

// where is the place in the program that error messages begin with. Level 1 is the function that
// runs, level 2 the one that has called it.
func (vm *VM) where(level int) string {
	f := vm.frame
	for ; f != nil && level > 1; level-- {
		f = f.caller
	}
	if f == nil || level < 1 {
		return ""
	}
	return shown(f.code.chunk) + ":" + strconv.Itoa(f.line) + ": "
}

// Throw ends the program with an error, if it does not catch it.
func (vm *VM) Throw(v Value) {
	vm.Spend(throwSteps)
	vm.thrown = &Error{Value: v}
	if f := vm.frame; f != nil {
		vm.thrown.Chunk, vm.thrown.Line = f.code.chunk, f.line
	}
	panic(vm.thrown)
}

// Fail throws a message that begins with the place in the program.
func (vm *VM) Fail(format string, args ...any) {
	vm.Throw(vm.String(vm.where(1) + fmt.Sprintf(format, args...)))
}

// One returns a single result. It is valid until the next call of anything.
func (vm *VM) One(v Value) []Value {
	vm.one[0] = v
	return vm.one[:]
}

// Call is how a builtin is called.
type Call struct {
	*VM
	Name string
	Args []Value
}

// Builtin is a function that is written in Go. Its results are valid until the next call.
type Builtin struct {
	Name string
	Run  func(c Call) []Value
}

// function is a function of the program.
type function struct {
	code *code
	ups  []*cell
}

// cell is a variable that an inner function uses too.
type cell struct{ v Value }

// frame is a call of a Function.
type frame struct {
	vm      *VM
	code    *code
	ups     []*cell
	locals  []Value
	varargs []Value
	result  []Value
	caller  *frame
	line    int
}

// call calls a value. The results are valid until the next call.
func (vm *VM) call(fn Value, args []Value) []Value {
	switch fn := fn.(type) {
	case *function:
		return vm.enter(fn, args)
	case *Builtin:
		vm.deeper(1)
		results := fn.Run(Call{vm, fn.Name, args})
		vm.nesting--
		return results
	}
	m := vm.metamethod(fn, "__call")
	if TypeName(m) != "function" {
		vm.Fail("attempt to call a %s value", TypeName(fn))
	}
	vm.Take(16 * len(args))
	return vm.call(m, append([]Value{fn}, args...))
}

// deeper begins a call that is nested so much deeper than the one around it.
func (vm *VM) deeper(levels int) {
	vm.Spend(1)
	if vm.nesting += levels; vm.nesting > maxNesting {
		vm.Fail("stack overflow")
	}
}

func (vm *VM) enter(fn *function, args []Value) []Value {
	code := fn.code
	vm.deeper(code.depth)
	vm.Take(callBytes + 16*code.locals)
	f := &frame{vm: vm, code: code, ups: fn.ups, locals: make([]Value, code.locals), caller: vm.frame, line: code.line}
	copy(f.locals[:code.params], args)
	for i, v := range code.vars[:code.params] {
		if v.shared {
			f.locals[i] = &cell{f.locals[i]}
		}
	}
	if code.variadic && len(args) > code.params {
		vm.Take(16 * len(args))
		f.varargs = append(f.varargs, args[code.params:]...)
	}
	vm.frame = f
	code.body(f)
	vm.frame = f.caller
	vm.nesting -= code.depth
	return f.result
}

// try calls a function and catches its error. Nobody can catch that a limit was reached.
func (vm *VM) try(fn Value, args []Value) (results []Value, err *Error) {
	at, nesting := vm.frame, vm.nesting
	defer func() {
		if vm.thrown == nil {
			return // nothing was thrown, or what nobody may catch
		}
		_ = recover()
		vm.frame, vm.nesting = at, nesting
		err, vm.thrown = vm.thrown, nil
	}()
	return vm.call(fn, args), nil
}

// Run runs a program from its beginning. It returns what the program returns, or its error.
func (vm *VM) Run(p *Program) (results []Value, err *Error) {
	vm.globals = p.globals
	return vm.try(&function{code: p.main}, nil)
}

// Within calls a function that runs programs or uses their values. If a limit is reached, the
// function ends, and Within tells which one that was: "operations" or "bytes".
func Within(do func()) (limit string) {
	defer func() {
		switch e := recover().(type) {
		case nil:
		case exhausted:
			limit = string(e)
		default:
			panic(e)
		}
	}()
	do()
	return ""
}

// NewTable returns an empty table.
func (vm *VM) NewTable() *Table {
	vm.Take(tableBytes)
	return &Table{}
}
