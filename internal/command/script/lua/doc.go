// Package lua owns the running of Lua 5.1 programs within limits.
//
// A program is a pure function: it has no clock, file or random source, and gives the same result
// each time. It can't take more than so many operations and bytes. Its globals can't be changed, as
// in Redis.
//
// The syntax comes from the parser of gopher-lua. Its virtual machine is not used, for one of its
// instructions can take any time and memory: t[60000000] = 1 fills an array of that length.
//
// Where to look:
//
//   - compile.go, statement.go and expression.go turn the syntax tree into Go functions
//   - vm.go has the limits, calls and errors
//   - value.go, table.go and operator.go have the values and what can be done with them
//   - the lib_*.go files have the standard library
//
// Coroutines are absent, and the environments of functions.
package lua
