// Package resp owns the Redis session of one client.
//
// A Session gets the bytes that the client has sent. It turns commands into requests for the
// router's core (internal/coord), and the core's replies into answers in the order of the commands.
// It has no socket, goroutine or clock: internal/frontend/respserver reads and writes for it. So tests can
// run it step by step.
//
// Where to look:
//
//   - parse.go finds the commands in the bytes
//   - command.go and the table_*.go files list the commands
//   - dispatch.go checks a command and starts it
//   - complete.go turns the core's replies into answers
//   - encode.go writes RESP2 and RESP3
package resp
