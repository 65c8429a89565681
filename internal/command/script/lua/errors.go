package lua

import (
	"fmt"
	"strings"
)

// Error is a runtime error. Value is the raised value, usually a string.
type Error struct {
	Value Value
	Chunk string // where it was raised
	Line  int
}

// throwSteps is the cost of raising an error, in operations.
const throwSteps = 10

// Throw raises v as an error, which ends the program unless it is caught.
func (vm *VM) Throw(v Value) {
	vm.ChargeSteps(throwSteps)
	vm.Work(throwSteps)
	vm.thrown = &Error{v, "=[C]", -1}
	if f := vm.luaFrame(boolToInt(vm.frame.fn == nil)); f != nil {
		vm.thrown.Chunk, vm.thrown.Line = f.fn.code.program.chunk, f.line()
	}
	panic(vm.thrown)
}

// fail raises an error of the language. It has a position only if a Lua function is running.
func (vm *VM) fail(format string, args ...any) {
	vm.Throw(vm.String(vm.where(0) + fmt.Sprintf(format, args...)))
}

// Fail raises an error of a builtin, with the position of its call.
func (vm *VM) Fail(format string, args ...any) {
	vm.Throw(vm.String(vm.where(1) + fmt.Sprintf(format, args...)))
}

// throwAt raises v. A message gets the position of a level as its prefix.
func (vm *VM) throwAt(level int, v Value) {
	if isText(v) {
		vm.Work(min(level, len(vm.frames)) / 16)
		v = vm.join([]Value{stringValue(vm.where(level)), v}, "")
	}
	vm.Throw(v)
}

// try calls do and catches its error. It does not catch an exceeded limit, or a panic of the embedder.
func (vm *VM) try(do func()) (err *Error) {
	depth, top, nesting := len(vm.frames), vm.top, vm.nesting
	defer func() {
		if vm.thrown != nil {
			_ = recover()
			vm.truncateFrames(depth)
			err, vm.thrown, vm.top, vm.nesting = vm.thrown, nil, top, nesting
		}
	}()
	do()
	return nil
}

// luaFrame returns the frame at a level: 0 is the running function, and 1 its caller. It returns nil for a
// builtin, and for a frame that a tail call has replaced.
func (vm *VM) luaFrame(level int) *frame {
	i := len(vm.frames) - 1
	for ; i > 0 && level > 0; i-- {
		level -= 1 + vm.frames[i].tails
	}
	if level != 0 || vm.frames[i].fn == nil {
		return nil
	}
	return &vm.frames[i]
}

func (f *frame) line() int { return int(f.fn.code.lines[max(0, f.pc-1)]) }

// where returns the source position that prefixes error messages.
func (vm *VM) where(level int) string {
	f := vm.luaFrame(level)
	if f == nil {
		return ""
	}
	return fmt.Sprintf("%s:%d: ", chunkID(f.fn.code.program.chunk, runtimeIDBytes), f.line())
}

// The room for the name of a chunk in error messages.
const runtimeIDBytes, syntaxIDBytes = 59, 79

// chunkID abbreviates the name of a chunk. A name that starts with neither @ nor = is source text.
func chunkID(chunk string, room int) string {
	switch byteAt(chunk, 0) {
	case '=':
		return chunk[1:min(len(chunk), room+1)]
	case '@':
		if room -= len(" '...' "); len(chunk)-1 > room {
			return "..." + chunk[len(chunk)-room:]
		}
		return chunk[1:]
	}
	line := chunk[:min(len(chunk), room-len(` [string "..."] `))]
	if end := strings.IndexAny(line, "\r\n\x00"); end >= 0 {
		line = line[:end]
	}
	if byteAt(chunk, len(line)) != 0 {
		line += "..."
	}
	return `[string "` + line + `"]`
}

// Excerpt returns the part of a script's string that an error message quotes: up to a zero byte, as in Redis,
// and at most 1 MiB.
func Excerpt(s string) string {
	s, _, _ = strings.Cut(s[:min(len(s), 1<<20)], "\x00")
	return s
}

// unnamed stands for a value that is no operand of the running instruction.
const unnamed = -1

// failOnType raises an error for a value of the wrong type, which is that operand of the running instruction.
func (vm *VM) failOnType(operation string, v Value, operand int) {
	if n := vm.luaFrame(0).operandName(operand); n != nil {
		vm.fail("attempt to %s %s '%s' (a %s value)", operation, originNames[n.origin], Excerpt(n.name), v.Type())
	}
	vm.fail("attempt to %s a %s value", operation, v.Type())
}
