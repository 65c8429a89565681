// Package receipt judges, by a client's connection, whether it has received the jobs that it has popped. The core keeps
// each job until then, and returns it to its queue if the connection or the router fails first. Package jobs says which
// receipt a job needs, and the core itself sees those that can arrive on another connection.
//
// A job is confirmed by the first of:
//
//   - the connection's next pop of the same kind from a job queue (see Pops), or QUIT. For a task of Huey, the
//     connection must first have carried the reply to the task's check (jobs.IsTaskCheck);
//   - unless it needs a record: a window in which the connection stays open, after TCP has acknowledged the reply, and
//     at whose end the client's host still answers; each write prolongs the window of a script's job;
//   - for jobs.ByClose, for jobs.ByCommand after a command, and for jobs.BySignOff after a write: an orderly close by
//     the client after that acknowledgement.
//
// Any other job is released by such a close: its worker has given it up, or has finished it and signed off. A job with
// jobs.ByChildRecord is also released at the end of its window, if its worker has written and then popped again.
//
// Huey's scheduler may push its tasks on any connection. So neither the window nor a close confirms them before the
// router has seen as many pushes, and a refusal of any push returns them. A task whose check is refused on any
// connection is released at the end of its window.
//
// Neither the acknowledgement alone nor any other command confirms a job: a worker may drop a job that it has read if
// one of its next commands fails. For the same reason no window ends during CLIENT PAUSE, and a close confirms nothing
// if the pause has held a command of that connection.
//
// A dead connection looks open, so the kernel probes a client while it has a job. The router closes the connection
// after 7 s without an answer, or 60 s without an acknowledgement of the reply. Only Linux reports either. A load
// balancer answers in its clients' place, and must itself detect a dead one within the window.
//
// A reset, as from Jedis, confirms nothing. A planned stop shortens the window to 2 s, waits up to 3 s for the workers,
// and returns the other jobs. Above --journal-budget of unconfirmed jobs, pops block or get BUSY.
//
// The package does no I/O and reads no clock. A position is a count of the bytes of a connection's output.
//
// # Decisions
//
// The kernel probes only the clients that have a job. Rejected: probing every worker, which would end idle
// connections after an outage that Redis survives.
//
// Pushes are counted, not matched with tasks, because Huey serializes each task again. Producers' pushes count too. The
// next poll confirms the tasks regardless of the count, because Huey skips those that it can't deserialize.
package receipt
