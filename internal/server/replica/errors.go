package replica

import (
	"errors"
	"fmt"

	"github.com/distributedstorage/ds/internal/kv/wire"
)

// ErrGoodbye means that the router ended the session gracefully.
var ErrGoodbye = errors.New("the router said goodbye")

// RefusedError means that this server and a router must not work together. The server stays up, reports
// itself unhealthy, and retries.
type RefusedError struct {
	Code     wire.Refusal
	Reason   string // the mismatch, with both sides' values
	ByRouter bool   // false if this server refused
}

// Error returns the reason and the remedy.
func (r *RefusedError) Error() string {
	by := "this server refuses the session"
	if r.ByRouter {
		by = "the router refuses this server"
	}
	return fmt.Sprintf("%s: %s; %s", by, r.Reason, r.remedy())
}

// remedy returns the action that an operator should take.
func (r *RefusedError) remedy() string {
	switch r.Code {
	case wire.WrongProtocol:
		return "start the later of the two releases on both sides"
	case wire.WrongCluster:
		return "point --router at this volume's own router; an empty volume would join the other cluster, without what this one holds"
	case wire.WrongGeometry:
		return "dsctl resize changes the numbers of a store, the router's flags do not"
	case wire.WrongNumber:
		return "set --number to the number of this volume, or mount the volume of that number"
	case wire.NumberTaken:
		return "stop the other server with this number, or set another --number"
	case wire.StaleEpoch:
		return "stop this router: another one has taken over since"
	case wire.NotServing:
		return "wait for the router, or see why it does not serve in its log"
	}
	return "see the log of the other side"
}

// ProtocolError means that the router violated the protocol. The connection must be closed.
type ProtocolError struct{ Reason string }

// Error implements the error interface.
func (e *ProtocolError) Error() string { return "the router broke the protocol: " + e.Reason }

func protocolErrorf(format string, args ...any) error {
	return &ProtocolError{Reason: fmt.Sprintf(format, args...)}
}

// StoreError means that the store failed. It must be closed, reopened and verified.
type StoreError struct{ Err error }

// Error implements the error interface.
func (e *StoreError) Error() string {
	return fmt.Sprintf("the volume failed and must be reopened: %v", e.Err)
}

// Unwrap returns the store's error.
func (e *StoreError) Unwrap() error { return e.Err }
