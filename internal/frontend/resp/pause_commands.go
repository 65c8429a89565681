package resp

import "github.com/distributedstorage/ds/internal/command"

// pauseHandler implements CLIENT PAUSE and CLIENT UNPAUSE. The prechecker enforces the pause.
type pauseHandler struct {
	host   PauseHost
	checks checkRefresher
}

// checkRefresher reloads the host's conditions in the middle of a batch.
type checkRefresher interface {
	refresh()
}

func (h *pauseHandler) pause(c *call) {
	millis, ok := command.ParseInt(c.argv[2])
	all := len(c.argv) == 3 || command.EqualFold(c.argv[3], "all")
	switch {
	case len(c.argv) > 4:
		c.fail(command.ErrSyntax)
	case !all && !command.EqualFold(c.argv[3], "write"):
		c.fail("ERR CLIENT PAUSE mode must be WRITE or ALL")
	case !ok:
		c.fail("ERR timeout is not an integer or out of range")
	case millis < 0:
		c.fail("ERR timeout is negative")
	default:
		h.host.Pause(millis, all)
		h.checks.refresh() // the rest of this batch is paused too
		c.ok()
	}
}

func (h *pauseHandler) unpause(c *call) {
	h.host.Unpause()
	h.checks.refresh()
	c.ok()
}
