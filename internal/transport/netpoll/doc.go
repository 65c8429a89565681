// Package netpoll implements an event loop in which one goroutine serves many connections, using epoll on
// Linux.
//
// Each iteration has three phases. The loop reads from its ready connections, passes all resulting inputs
// to the core in one step, and then asks each connection's Handler for its next action. The busier the
// router is, the more commands share a step and a write to a server. One system call reads the sockets and
// one writes to them, since system calls are nearly the whole cost of a small command.
//
// The loop keeps neither a handler's bytes nor its choices. It passes what it has read to the handler at once, and
// an Action only schedules a turn. Otherwise a handler that changed its mind could get another one's bytes.
//
// Under light load, a loop runs short work of other goroutines between iterations: see Loop.OfferTask.
//
// A process that does little else calls Dedicate, which reduces the overhead of the Go scheduler.
//
// Rejected, because measurements showed almost no gain:
//
//   - smaller steps (64 to 512 commands), so that servers start while the router is still reading, or
//     clients while it is still replying; larger steps (2048)
//   - delaying a client's replies until all its commands are complete
//   - busy polling for 20 to 400 µs before sleeping
//   - on two CPUs, a second thread for replies; a dedicated CPU per process; two threads, one per CPU,
//     that alternate in serving all sockets
//   - sched_yield before each iteration: 5 % more commands per second, but the router occasionally
//     got no CPU for 100 ms
//
// # Decisions
//
// One goroutine serves all of a loop's sockets. Rejected: a goroutine for each connection, which makes many more
// system calls; gnet, which does not report the end of a batch; a read by each connection in its own turn, which
// costs more CPU time with hundreds of clients.
//
// In one container, the server's writes are the tasks that the loop runs (loop_task.go). Rejected: trying a write
// without waiting, because any write to a file can block.
package netpoll
