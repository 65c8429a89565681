package coord

import (
	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/rounds"
	"github.com/distributedstorage/ds/internal/coord/status"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/fault"
)

// largeEditMillis is how long the status reports the edit of a large flat string.
const largeEditMillis = 60 * 60 * 1000

// Level returns the format level that clients may use.
func (c *Core) Level() kv.FormatLevel {
	if c.fencing.Suspended() { // an empty journal is then no sign of a new store, nor of a low level
		return max(c.peers.Format.Level, c.fencing.VolumeLevel)
	}
	return c.base.Level
}

// Format returns the state of the format level.
func (c *Core) Format() status.Format {
	cfg := &c.base.Config
	env := command.Env{MaxValue: cfg.MaxValue, LongStrings: cfg.LongStrings, FlatBytes: cfg.Trees.FlatBytes, Level: c.Level()}
	f := status.Format{Level: c.Level(), MaxValue: env.MaxValue, MaxString: env.MaxString()}
	editedAt := c.base.LargeEditAt
	f.EditsLargeStrings = f.Level < kv.LevelDocuments && editedAt != 0 && c.base.Time.Expiry-editedAt < largeEditMillis
	for i := range c.peers.Servers {
		if c.peers.Unmarked(&c.peers.Servers[i]) {
			f.Unmarked |= 1 << i
		}
	}
	return f
}

// handleFormat serves OpFormat. An upgrade goes as far as all processes allow. The reply waits until the
// level that it names is durable.
func (c *Core) handleFormat(r *rounds.Request) {
	raises := len(r.Arg) > 0 && c.peers.Format.Level < kv.NewestLevel
	if raises {
		level := c.peers.HighestUpgrade()
		k := c.checkUpgrade(level)
		if k != fault.OK {
			c.work.Reply(r, k)
			return
		}
		c.peers.RaiseLevel(level)
	}
	reply := c.Format()
	reply.Raised = raises
	c.queries.ReplyAfterSync(r, step.ReplyFormat, status.AppendFormat(nil, &reply), c.peers.Format.Seq)
}

// checkUpgrade returns fault.OK if the operator may raise the store to the level now.
func (c *Core) checkUpgrade(level kv.FormatLevel) fault.Kind {
	refusal, _ := c.admission.Refusal()
	switch {
	case c.base.Failed:
		return fault.NoJournal
	case refusal != fault.OK:
		return refusal
	case !c.peers.MayRaiseLevel(level):
		return fault.Outdated
	}
	return fault.OK
}
