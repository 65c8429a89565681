// Package lua implements a deterministic, sandboxed Lua 5.1 interpreter with limits on operations and
// memory.
//
// A program has no access to clocks, files or external randomness, so it gives the same result on every
// run. As in Redis, its globals are read-only.
//
// The package uses gopher-lua's parser. Rejected: its virtual machine, in which a single instruction can
// use unbounded time and memory: t[60000000] = 1 allocates an array of that length.
//
// Files:
//
//   - compile.go, statement.go, loop.go, expression.go: compilation of the syntax tree to Go closures
//   - vm.go: limits, calls and errors
//   - value.go, operand.go, operator.go: values, tables, operators and metamethods
//   - lib_*.go, pattern.go, format.go, arguments.go: the standard library
//
// Coroutines and function environments are not supported.
package lua
