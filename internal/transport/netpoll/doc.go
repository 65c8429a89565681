// Package netpoll owns the turns in which one goroutine serves many connections.
//
// A turn has three steps. The loop reads what has arrived on any of its connections. All that it
// asks of the core goes there in one step. Then each connection says what it wants next. So the
// busier the router is, the more commands share a step, and the more of them leave for a server in
// one write. One system call reads the sockets, and one writes to them. Nearly all of what a small
// command costs is such calls.
//
// A program that does nothing else says so (Dedicate): then the Go scheduler takes less.
//
// Tried, and left out because it saved next to nothing:
//
//   - smaller steps (64 … 512 commands), so that servers begin while the router still reads, or clients
//     while it still answers; larger ones (2048)
//   - to hold back what a client is answered until all its commands are
//   - to look for 20 … 400 µs whether there is more to read before the process sleeps
//   - a second thread that answers clients; a processor of its own for each process; two threads that
//     take turns with all sockets, one on each processor
//   - to let other processes run before a turn (sched_yield): 5 % more commands a second, but now and
//     then the router got no processor for 100 ms
package netpoll
