// Package resp implements the Redis protocol (RESP2 and RESP3) for one client connection.
//
// A Session parses the bytes that a client sends, turns commands into requests for the router's
// core (internal/coord), and turns the core's responses into replies in command order. It has no
// socket, goroutine or clock: internal/frontend/respserver does the I/O, so tests can drive a
// Session step by step.
//
// A command passes through these types:
//
//   - inputBuffer and parser find it in the byte stream.
//   - dispatcher looks it up in the command table (table_*.go), has prechecker validate it, and
//     runs it, queues it in a transaction, or makes it wait.
//   - The handler of its family (handlers.go) executes it. A handler sees a call, its own state and
//     the parts of the Host that it needs, but never the Session.
//   - call.reply replies at once. call.submit sends a request to the core through requestWriter, and
//     Session.Complete renders the reply from the response.
//   - replyQueue keeps the replies in command order.
//
// To add a command that operates on keys, add it to package command; keyHandler runs all of those.
// To add any other command, write a method on its family's handler and add a row to a table. The
// row's render function builds a custom reply, and its exclusive flag holds back the client's later
// commands for as long as the core takes to respond. A command that needs several rounds of
// requests implements multiRoundCommand. A new family is a new field of handlers.
package resp
