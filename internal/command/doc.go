// Package command owns what each Redis command does to a key.
//
// A command is a row in the table and a function. The function gets the key's record and the
// arguments. It changes the record and returns an answer. It knows nothing of servers, versions or
// connections, so a single command and a transaction run the same code.
//
// To add a command, write its row and its function:
//
//	var GetRange = row(Command{Name: "getrange", Values: 2, Needs: Value, Parse: twoNumbers, Run: getRange})
//
//	func getRange(r *Record, a *Args, e *Env) Reply { … }
//
// Its cases go into TestCommands. What COMMAND tells of it, such as its arguments, is in redis.go, which is
// copied from a real Redis (redis-server must be installed); describe what Redis 7.0 does not have in
// extensions.go. docs/commands.md is made of both:
//
//	go test ./internal/frontend/respserver -run Descriptions -write
//	go test ./internal/frontend/resp -run Page -write
//
// If Redis 7.0 has the command, add it to internal/test/difftest/generate.go. The test there sends
// random commands to the store and to a real Redis, and compares the answers. The simulator has models of
// nine commands: GET, GETRANGE, GETDEL, SET, DEL, DELIFEQ, PEXPIRE, APPEND and INCRBY
// (internal/test/sim/oracle/cell.go).
package command
