package respserver

import (
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/transport/netpoll"
)

// Engine is the part of the router that the Server uses. Its methods are safe for concurrent use. Requests
// do not pass through it: the event loop submits them to the router in batches.
//
// The engine's lock is taken before a connection's. So the Server never calls Engine while it holds a lock
// that Replies takes.
type Engine interface {
	// Attach returns a new, unique ID for a client connection. Replies to its requests go to r until
	// Detach.
	Attach(r Replies) step.ConnID

	// Detach removes a connection, and drops its outstanding replies. Reply is not called after Detach
	// returns, but a Flush may still be running.
	Detach(conn step.ConnID)

	// Wake makes the core take a step, in which a suspended run notices that its wait has ended.
	Wake()

	// Freed reports that bytes of values passed by reference (step.Reply.Value) were written or dropped. It
	// takes no lock that is held during calls to Replies, so it may be called anywhere.
	Freed(bytes int)

	// AwaitsMemory reports whether the core's latest step has left work waiting for memory that Freed may provide.
	// It takes no lock.
	AwaitsMemory() bool
}

// Replies is the Engine's view of a client connection.
type Replies interface {
	// Reply delivers one reply. The goroutine that stepped the core calls it, under the engine's lock, in
	// the order in which the core replied. That differs from request order, so match on r.Tag.
	//
	// Reply must copy any part of r and body that it retains. If body is r.Value it may retain it without
	// copying, and calls Freed when done. It must not write to a socket, block, or call another method of
	// Engine.
	Reply(r *step.Reply, body []byte)

	// Flush is called once after a step's Reply calls, when the engine's lock is released. It adds the
	// ready output to b, which the engine then writes. It may run concurrently for one connection. It must
	// not block on a slow client, because the calling goroutine also serves other clients.
	Flush(b *netpoll.WriteBatch)
}
