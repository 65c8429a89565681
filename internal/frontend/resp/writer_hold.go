package resp

import "github.com/distributedstorage/ds/internal/coord/step"

// HoldHost has the holds of searches. Its methods are called only after BeginBatch has returned CheckHold.
type HoldHost interface {
	// WriterHold returns the present hold, or nil.
	WriterHold() *Hold
	// WakeAfterHold makes the host resume a session when a hold has ended.
	WakeAfterHold(id step.ConnID, hold *Hold)
}

// Hold is a period in which the heavy writers of some keys in database 0 wait, so that a search can catch up. Its
// address identifies it.
type Hold struct{ Prefixes []string }

func (h *Hold) covers(key []byte) bool {
	for _, prefix := range h.Prefixes {
		if len(key) >= len(prefix) && string(key[:len(prefix)]) == prefix {
			return true
		}
	}
	return false
}

// writesPerHold is the number of writes to the keys of a hold after which a connection counts as a heavy writer.
// So nothing is counted while there is no hold.
const writesPerHold = 4

// heldWrites counts a connection's writes during a hold. A hold is backpressure: unlike a pause, it keeps the commands
// of a client that hangs up.
type heldWrites struct {
	hold  *Hold
	count int
}

// admitDuringHold counts a command that is about to run or to be queued. It returns false if the command must wait.
func (d *dispatcher) admitDuringHold(c *call) bool {
	hold := d.holds.WriterHold()
	if hold == nil || c.client.DB != 0 || !c.namesKeyOf(hold) || !d.prechecks.mayWrite(c) {
		return true
	}
	if d.held.hold != hold {
		d.held = heldWrites{hold: hold}
	}
	if d.held.count < writesPerHold {
		d.held.count++
		return true
	}
	d.wait = waitHold
	d.holds.WakeAfterHold(c.client.id, hold)
	return false
}

func (c *call) namesKeyOf(hold *Hold) bool {
	if !c.cmd.HasKeys() {
		return false
	}
	for i := range c.cmd.KeyIndexes(c.argv) {
		if hold.covers(c.argv[i]) {
			return true
		}
	}
	return false
}
