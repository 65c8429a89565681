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
//   - dispatcher looks it up in the command table (package spec), has prechecker validate it, and
//     runs it, adds it to the commandQueue of a transaction, or makes it wait.
//   - The handler of its family (handlers.go) executes it. A handler sees a call, its own state and
//     the parts of the Host that it needs, but never the Session.
//   - call.reply replies at once. call.submit sends a request to the core through requestWriter, and
//     Session.Complete renders the reply from the response.
//   - replyQueue keeps the replies in command order.
//
// To add a command that operates on keys, add it to package command; keyHandler runs all of those.
// To add any other command, give it a row in package spec, and bind a method of its family's handler
// to it in table_*.go. There, render builds a custom reply, exclusive holds back the client's later
// commands until the core responds, and inMulti is required if the command sends requests. Unless the
// row has the flag noscript, scripts call the same handler: see stepHost. A command that needs several
// rounds of requests implements multiRoundCommand. A new family is a new field of handlers.
//
// # Minor differences from Redis
//
// docs/redis.md has those that applications usually meet. These are the others:
//
//   - Pipelined scripts and transactions share an fsync. They run one at a time if the transaction has
//     WATCH or a command such as SELECT, on a connection with CLIENT TRACKING or a subscription, and while
//     a client runs MONITOR.
//   - redis.log writes five lines for each level, and then one per minute. LOG_DEBUG and LOG_VERBOSE need
//     --log-level debug.
//   - Each Lua operation that runs when a library is loaded counts as one byte of its size. A stored
//     library that a router cannot load is named in the status, and its source remains in FUNCTION LIST
//     WITHCODE and in backups.
//   - For SWAPDB and the flushes, a function, or a script that may use undeclared keys, counts as a command
//     on every database. After a crash, SWAPDB waits for a comparison of all servers, or an unanswered
//     write could appear in the wrong database.
//   - Cached keys are invalidated again after that comparison, because a returning server can bring an
//     unanswered write. A script that reads is tracked for its declared keys (as in Redis 7.0) and for
//     those that it reads (as in 7.2).
//   - For RENAME, COPY and MOVE, the event "new" follows the notification for the old key. "keymiss" is not
//     sent for the source keys of COPY and BITOP.
//   - If the system time was set back and the router is killed, keys can live up to 10 s longer.
//   - The store can exceed maxmemory while a new leader finds out which pages of collections are in use.
//   - While the journal's disk fails, CONFIG SET and changes of users, functions and scripts close the
//     connection instead of replying. Changes of settings and users take effect, and a single router stores
//     them when the disk recovers.
//   - In INFO, used_memory_lua is the memory granted to long scripts in progress, and evicted_clients
//     counts the clients whose buffer memory others needed. A hash that ends with its last field counts in
//     expired_keys, not in expired_subkeys.
//
// Blocked clients are served in order of arrival, but a transaction or script that was already queued
// behind a pushing one can come first. If pushes to two of a client's keys are in progress together, it may
// take from either. A blocked read of one stream is served before the next command on that key; one of
// several streams queues behind the commands that have already arrived.
//
// With --cluster, CLIENT LIST and the statistics of INFO describe the whole store at every node.
//
//test:norace
package resp
