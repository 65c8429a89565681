package resp

import (
	"strings"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/command/spec"
	"github.com/distributedstorage/ds/internal/coord/step"
)

// ShutdownHost stops a store that runs in one process.
type ShutdownHost interface {
	// StartShutdown starts a clean stop, which closes the client's connection without a reply. It does not
	// block, and returns false if the store has several processes.
	StartShutdown(id step.ConnID, s Shutdown) bool
}

// Shutdown has the options of SHUTDOWN. It is an error so that it can be the cause of a cancellation.
type Shutdown struct{ Save, NoSave bool }

func (Shutdown) Error() string { return "a client has sent SHUTDOWN" }

func (h *serverHandler) shutdown(c *call) {
	var s Shutdown
	abort := false
	for _, a := range c.argv[1:] {
		switch strings.ToLower(string(spec.CString(a))) {
		case "now", "force":
		case "save":
			s.Save = true
		case "nosave":
			s.NoSave = true
		case "abort":
			abort = true
		default:
			c.fail(command.ErrSyntax)
			return
		}
	}
	if s.Save && s.NoSave || abort && len(c.argv) > 2 {
		c.fail(command.ErrSyntax)
		return
	}
	if abort {
		c.fail("ERR No shutdown in progress.")
		return
	}
	started := h.host.StartShutdown(c.client.id, s)
	if !started {
		c.fail("ERR SHUTDOWN is not supported: stop the router and server processes instead")
		return
	}
	c.reserveSlot()
}
