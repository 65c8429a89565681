package respserver

import (
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/transport/netpoll"
)

// Engine is what the port asks of the router's driver. Its methods are safe for concurrent use.
// Requests do not go this way: the loop that reads a connection gives them to the driver, with all
// others of its turn.
//
// Locks are taken in this order: driver, connection. So the port calls Engine without holding a
// lock that its Replies take.
type Engine interface {
	// Attach gives a client's connection an id, never used before. Replies to its requests go to r
	// until Detach.
	Attach(r Replies) step.ConnID

	// Detach forgets a connection: replies still to come are dropped. r gets no Reply once it
	// has returned; a Flush may still be running.
	Detach(conn step.ConnID)

	// Freed says that so many bytes of values that came by reference (step.Reply.Value) were
	// written or dropped. It takes no lock under which the methods of Replies are called: call it
	// anywhere.
	Freed(bytes int)
}

// Replies is a client's connection as the driver sees it.
type Replies interface {
	// Reply takes one answer. The goroutine that stepped the core calls it, under the driver's
	// lock, in the order in which the core answered. That is not the order of the requests: match
	// r.Tag.
	//
	// It copies what it keeps of r and body, the reply's bytes. If body is r.Value it may keep that
	// instead, and calls Freed once it needs it no more. It writes no socket, does not block, and
	// calls no other method of Engine.
	Reply(r *step.Reply, body []byte)

	// Flush follows the Reply calls of one step, once, after the driver's lock was released. It
	// leaves what is ready to the burst, which the driver has written then. Several goroutines may
	// be in Flush of one connection at a time; a slow client must not hold up the caller, which may
	// be any other's.
	Flush(b *netpoll.WriteBatch)
}
