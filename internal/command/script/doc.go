// Package script owns the scripts that clients send with EVAL.
//
// A Script is compiled once. A Call is a script with its keys and arguments; it is a command.Script,
// so the router's core can run it among the commands of a step.
//
// Where to look:
//
//   - script.go compiles, and cache.go keeps what was compiled
//   - call.go runs a script and makes its answer
//   - counts.go has what INFO tells of the commands that scripts call
//   - redis.go is the library "redis", convert.go turns its values into replies and back
//   - json.go, msgpack.go, struct.go and bit.go are the other libraries that Redis has
//   - lua is the language
package script
