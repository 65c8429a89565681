// Package command implements the Redis commands that operate on keys.
//
// A command is an entry in Table with a handler. The handler receives the key's record and the parsed
// arguments, modifies the record and returns a reply. It knows nothing about servers, versions or
// connections, so single commands, transactions and scripts all run the same code.
//
// To add a command, add its row to spec/commands.txt, and register its handler:
//
//	var GetRange = register(Command{Name: "getrange", MinArgsForValue: 2, Needs: Value, Parse: twoNumbers, Run: getRange})
//
//	func getRange(r *Record, a *Args, e *Env) Reply { … }
//
// Add test cases to TestCommands, and regenerate docs/commands.md with
//
//	go test ./internal/frontend/resp -run Page -write
//
// If Redis 7.0 has the command, add it to generate.go or generate_collections.go in internal/test/difftest.
// That test sends random commands to both the store and a real Redis, and compares the replies. The simulator
// models nine string commands: GET, GETRANGE, GETDEL, SET, DEL, DELIFEQ, PEXPIRE, APPEND and INCRBY (see
// internal/test/sim/oracle).
package command
