package respserver

import (
	"github.com/distributedstorage/ds/internal/coord/step"
)

// EventKind is the kind of an Event.
type EventKind uint8

const (
	EventOpened   EventKind = iota // a client was taken in
	EventClosed                    // it is gone; Reason says why if it was not the client
	EventRejected                  // a connection past the limit, or one that could not be taken
	EventSuspect                   // a client does what an attacker would
)

// Event is something that happened to a client's connection, for logs and metrics.
type Event struct {
	Kind   EventKind
	Conn   step.ConnID
	Addr   string
	Reason string
}

// Reasons why the port closes a connection.
const (
	reasonOutput      = "too many answers not taken"
	reasonMail        = "too many messages not taken"
	reasonDrain       = "takes none of its answers"
	reasonStalled     = "left a command unfinished"
	reasonNeeded      = ", and others need the memory" // behind one of these two
	reasonMost        = "holds most of the answers that clients do not take"
	reasonIdle        = "idle for longer than the setting timeout"
	reasonKilled      = "killed by a client"
	reasonStopped     = "the router stops"
	reasonWrite       = "the answers could not be written"
	reasonUncommitted = "its change of users or settings may not be committed"
	reasonLimit       = "max number of clients reached"
	reasonHandshake   = "no encrypted connection came about: "   // and why
	reasonAccept      = "the connection could not be accepted: " // and why
)

// Reasons are those that EventClosed can have.
var Reasons = []string{
	reasonOutput, reasonMail, reasonDrain, reasonDrain + reasonNeeded, reasonStalled, reasonStalled + reasonNeeded,
	reasonMost, reasonIdle, reasonKilled, reasonStopped, reasonWrite, reasonUncommitted,
}

// What clients are suspected of.
const (
	suspectPassword = "a client gave a wrong password"
	suspectHTTP     = "a client speaks HTTP and was cut off: maybe a web page tries to reach the store through a browser"
)
