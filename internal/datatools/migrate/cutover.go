package migrate

import "time"

// quietPeriod is how long the source must have been unchanged for a cutover.
const quietPeriod = time.Second

// cutover decides when following ends. It does no I/O and reads no clock.
type cutover struct {
	period     time.Duration // see quietPeriod
	changes    int64         // the ledger's count after the last round
	lastChange time.Time     // the end of the last round that found a change
	drained    bool          // a round that began after the stop is complete
	quiet      bool          // the source was unchanged for the period at the end
}

// finishRound reports whether following is over. stoppedAt is when the stop was requested, or zero if that
// was not before the round began.
//
// The first round after the stop copies the backlog, however long that takes. Only a change in a later round
// shows that clients still write to the source; such changes are followed until the timeout.
func (c *cutover) finishRound(began, ended, stoppedAt time.Time, changes int64, timeout time.Duration) bool {
	changed := changes != c.changes
	if changed {
		c.changes, c.lastChange = changes, ended
	}
	if stoppedAt.IsZero() {
		return false
	}
	c.quiet = began.Sub(c.lastChange) >= c.period
	over := c.quiet || changed && c.drained && ended.Sub(stoppedAt) > timeout
	c.drained = true
	return over
}
