// Package command implements the Redis commands that operate on keys.
//
// A command is an entry in Table with a handler. The handler receives the key's record and the parsed
// arguments, modifies the record and returns a reply. It knows nothing about servers, versions or
// connections, so single commands, transactions and scripts all run the same code.
//
// To add a command, register it and write its handler:
//
//	var GetRange = register(Command{Name: "getrange", MinArgsForValue: 2, Needs: Value, Parse: twoNumbers, Run: getRange})
//
//	func getRange(r *Record, a *Args, e *Env) Reply { … }
//
// Add test cases to TestCommands and a one-line summary to summaries.go. The rest of its COMMAND metadata
// (arity, flags, key positions, argument syntax) is in redis.go and redis_collections.go, which are
// generated from redis-server. For a command that Redis 7.0 lacks, add the metadata to extensions.go. To
// regenerate those files (redis-server must be installed) and docs/commands.md, run
//
//	go test ./internal/frontend/respserver -run Descriptions -write
//	go test ./internal/frontend/resp -run Page -write
//
// If Redis 7.0 has the command, add it to generate.go or generate_collections.go in internal/test/difftest.
// That test sends random commands to both the store and a real Redis, and compares the replies. The simulator
// models nine string commands: GET, GETRANGE, GETDEL, SET, DEL, DELIFEQ, PEXPIRE, APPEND and INCRBY (see
// internal/test/sim/oracle).
package command
