// Package receipt decides when a client has received the jobs that it has popped. The core keeps each job
// until then, and returns it to its queue if the connection or the router fails first.
//
// A job is confirmed by the first of:
//
//   - the connection's next pop from a job queue, or QUIT;
//   - a window in which the connection stays open, after TCP has acknowledged the reply, and at whose end the
//     client's host still answers;
//   - an orderly close by the client after that acknowledgement. A job that returns on close also needs the
//     default window and a late write: a write command that has arrived 2 s or more after the reply.
//
// Neither the acknowledgement alone nor any other command confirms a job: Celery and RQ drop a job that they
// have read if one of their next commands fails. For the same reason no window ends during CLIENT PAUSE, and a
// close confirms nothing if the pause has held a command of that connection.
//
// A dead connection looks open, so the kernel probes a client while it has a job. The router closes the connection
// after 7 s without an answer, or 60 s without an acknowledgement of the reply. Only Linux reports either. A load
// balancer answers in its clients' place, and must itself detect a dead one within the window.
//
// A reset, as from Jedis, confirms nothing. A planned stop shortens the window to 2 s unless it is longer than
// the default, waits up to 3 s for confirmations, and returns the other jobs.
// Above --journal-budget of unconfirmed jobs, pops block or get BUSY.
//
// The package does no I/O and reads no clock. A position is a count of the bytes of a connection's output.
//
// # Decisions
//
// Only declared queues get their jobs back. Rejected: making that the default, because a returned semaphore token
// admits a second holder; holding a job until it is done, which Sidekiq never reports.
//
// With --redeliver-on-close, the write must be late because RQ's earlier writes precede its own record of the job.
//
// The kernel probes only the clients that have a job. Rejected: probing every worker, which would end idle
// connections after an outage that Redis survives.
package receipt
