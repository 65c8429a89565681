package lua

import (
	"fmt"
	"strconv"
)

// Meter is told what a run uses. Its methods may panic to end the run.
type Meter interface {
	// Work counts operations.
	Work(operations int)
	// Hold sets the bytes that the run may use, and reports whether they were granted.
	Hold(bytes int64) bool
}

// Limits bounds the resources of one run. Zero means no limit.
type Limits struct {
	Steps int64 // operations
	Bytes int64 // total bytes allocated, including memory that is no longer in use
}

// Memory charged for each table, hash entry and call frame, in bytes.
const (
	tableBytes = 128
	entryBytes = 192
	callBytes  = 128
)

// throwSteps is the cost of raising an error, in operations.
const throwSteps = 10

// maxNesting limits the combined nesting depth of calls and expressions. Each level uses a few hundred
// bytes of Go stack.
const maxNesting = 40_000

// VM holds the state of one run of a program.
type VM struct {
	Meter        Meter // may be nil
	limits, used Limits
	reported     Limits // to the Meter
	frame        *frame // the running Lua function
	nesting      int
	thrown       *Error   // the error currently propagating to try
	one          [1]Value // result buffer of One

	// Restricted, if not nil, has the only globals that the program may read, and their values. Their names
	// must be among the program's globals.
	Restricted map[string]Value

	Keys, Argv *Table // the globals KEYS and ARGV; nil if they do not exist
	globals    map[string]Value
	Host       any // context for the embedder's builtins
	random     uint64
}

// NewVM returns a VM for one run. seed seeds math.random.
func NewVM(limits Limits, seed uint64) *VM { return &VM{limits: limits, random: seed} }

// Used returns what the run has used.
func (vm *VM) Used() Limits { return vm.used }

// Error is a runtime error. Value is the raised value, usually a string.
type Error struct {
	Value Value
	Chunk string // where it was raised
	Line  int
}

// limitExceeded is the panic value that names an exceeded limit. Scripts cannot catch it; see CatchLimit.
type limitExceeded string

// ChargeSteps counts operations against the limit.
func (vm *VM) ChargeSteps(steps int) {
	if vm.used.Steps += int64(steps); vm.used.Steps > vm.limits.Steps && vm.limits.Steps > 0 {
		panic(limitExceeded("operations"))
	}
	if n := vm.used.Steps - vm.reported.Steps; n >= 1000 && vm.Meter != nil {
		vm.reported.Steps = vm.used.Steps
		vm.Meter.Work(int(n))
	}
}

// ChargeBytes counts an allocation against the limit. Call it before allocating. It also charges
// operations, because filling memory takes time.
func (vm *VM) ChargeBytes(bytes int) {
	if bytes < 0 || bytes > 1<<50 {
		bytes = 1 << 50
	}
	if vm.used.Bytes += int64(bytes); vm.used.Bytes > vm.limits.Bytes && vm.limits.Bytes > 0 {
		panic(limitExceeded("bytes"))
	}
	if vm.used.Bytes > vm.reported.Bytes && vm.Meter != nil {
		if vm.reported.Bytes = vm.used.Bytes*5/4 + 16<<10; !vm.Meter.Hold(vm.reported.Bytes) {
			panic(limitExceeded("budget"))
		}
	}
	vm.ChargeSteps(bytes / 32)
}

// String charges for the memory of a new string, and returns s.
func (vm *VM) String(s string) string {
	vm.ChargeBytes(len(s) + 16)
	return s
}

// where returns the source position that prefixes error messages. Level 1 is the running function, level 2
// its caller.
func (vm *VM) where(level int) string {
	f := vm.frame
	for ; f != nil && level > 1; level-- {
		f = f.caller
	}
	if f == nil || level < 1 {
		return ""
	}
	return chunkID(f.code.chunk) + ":" + strconv.Itoa(f.line) + ": "
}

// Throw raises v as an error, which ends the program unless it is caught.
func (vm *VM) Throw(v Value) {
	vm.ChargeSteps(throwSteps)
	vm.thrown = &Error{Value: v}
	if f := vm.frame; f != nil {
		vm.thrown.Chunk, vm.thrown.Line = f.code.chunk, f.line
	}
	panic(vm.thrown)
}

// Fail raises an error message, prefixed with the source position.
func (vm *VM) Fail(format string, args ...any) {
	vm.Throw(vm.String(vm.where(1) + fmt.Sprintf(format, args...)))
}

// One returns v as a result list without allocating. The list is valid until the next call.
func (vm *VM) One(v Value) []Value {
	vm.one[0] = v
	return vm.one[:]
}

// Call holds the context and arguments of a call to a builtin.
type Call struct {
	*VM
	Name string
	Args []Value
}

// Builtin is a function implemented in Go. Its results are valid until the next call.
type Builtin struct {
	Name string
	Run  func(c Call) []Value
}

// function is a Lua closure.
type function struct {
	code     *prototype
	upvalues []*cell
}

// cell holds a variable that is captured by a closure.
type cell struct{ v Value }

// frame is the activation record of a Lua function.
type frame struct {
	vm       *VM
	code     *prototype
	upvalues []*cell
	locals   []operand
	varargs  []Value
	result   []Value
	caller   *frame
	callee   *frame // of an earlier call from this frame, for reuse
	line     int
}

// call calls a value. The results are valid until the next call.
func (vm *VM) call(fn Value, args []Value) []Value {
	switch fn := fn.(type) {
	case *function:
		return vm.callClosure(fn, args)
	case *Builtin:
		vm.addNesting(1)
		results := fn.Run(Call{vm, fn.Name, args})
		vm.nesting--
		return results
	}
	m := vm.metamethod(fn, "__call")
	if TypeName(m) != "function" {
		vm.Fail("attempt to call a %s value", TypeName(fn))
	}
	vm.ChargeBytes(16 * len(args))
	return vm.call(m, append([]Value{fn}, args...))
}

// addNesting increases the nesting depth for a call, and raises an error on stack overflow.
func (vm *VM) addNesting(levels int) {
	vm.ChargeSteps(1)
	if vm.nesting += levels; vm.nesting > maxNesting {
		vm.Fail("stack overflow")
	}
}

func (vm *VM) callClosure(fn *function, args []Value) []Value {
	code := fn.code
	vm.addNesting(code.depth)
	vm.ChargeBytes(callBytes + 16*code.locals)
	f := vm.nextFrame(code.locals)
	f.code, f.upvalues, f.varargs, f.result, f.line = code, fn.upvalues, nil, nil, code.line
	for i, v := range code.vars {
		v.initialize(f, operand{v: at(args, i)})
	}
	if code.variadic && len(args) > code.params {
		vm.ChargeBytes(16 * len(args))
		f.varargs = append(f.varargs, args[code.params:]...)
	}
	vm.frame = f
	code.body(f)
	vm.frame = f.caller
	vm.nesting -= code.depth
	return f.result
}

// nextFrame returns a frame for a call from the running function. Its locals are not initialized.
func (vm *VM) nextFrame(locals int) *frame {
	var f *frame
	if vm.frame != nil {
		f = vm.frame.callee
	}
	if f == nil {
		if f = (&frame{vm: vm, caller: vm.frame}); vm.frame != nil {
			vm.frame.callee = f
		}
	}
	if len(f.locals) < locals {
		vm.ChargeBytes(8 * locals) // every call is charged for the other 16 bytes of each
		f.locals = make([]operand, locals)
	}
	return f
}

// try calls a function and catches its error. It does not catch an exceeded limit.
func (vm *VM) try(fn Value, args []Value) (results []Value, err *Error) {
	at, nesting := vm.frame, vm.nesting
	defer func() {
		if vm.thrown == nil {
			return // normal return, or a panic that must propagate
		}
		_ = recover()
		vm.frame, vm.nesting = at, nesting
		err, vm.thrown = vm.thrown, nil
	}()
	return vm.call(fn, args), nil
}

// Run runs a program and returns its results or its error.
func (vm *VM) Run(p *Program) (results []Value, err *Error) {
	vm.globals = p.globals
	return vm.try(&function{code: p.main}, nil)
}

// Invoke calls a function that an earlier Run has created, and returns its results or its error.
func (vm *VM) Invoke(fn Value, args ...Value) (results []Value, err *Error) { return vm.try(fn, args) }

// CatchLimit calls do, which may run programs or process their values. If a limit is exceeded, do is
// aborted and CatchLimit returns the limit's name: "operations", "bytes", or "budget" if the Meter refused.
func CatchLimit(do func()) (limit string) {
	defer func() {
		switch e := recover().(type) {
		case nil:
		case limitExceeded:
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
	vm.ChargeBytes(tableBytes)
	return &Table{}
}
