package healing

import (
	"github.com/distributedstorage/ds/internal/coord/peers"
	"github.com/distributedstorage/ds/internal/kv/wire"
)

// JobCaller routes server responses to repair jobs.
type JobCaller struct{ *Healing }

// awaits reports whether the job still waits for this call.
func (c JobCaller) awaits(t *peers.Call) bool { return c.Jobs.list[t.From.Number()].gen == t.Gen }

// OnLate implements peers.Caller. A job keeps waiting, because it would only be restarted.
func (c JobCaller) OnLate(t *peers.Call, s *peers.Server, _ bool) {
	if !c.awaits(t) {
		c.Peers.Cancel(s, t.RequestID)
	}
}

// OnTimeout implements peers.Caller.
func (c JobCaller) OnTimeout(t *peers.Call, s *peers.Server) {
	c.Peers.Cancel(s, t.RequestID)
	c.OnDisconnect(t, s)
}

// OnDisconnect implements peers.Caller.
func (c JobCaller) OnDisconnect(t *peers.Call, _ *peers.Server) {
	if c.awaits(t) {
		c.abortJob(int(t.From.Number()))
	}
}

// OnResponse implements peers.Caller. The job continues once all replicas have responded.
func (c JobCaller) OnResponse(t *peers.Call, s *peers.Server, f *wire.Frame) {
	if !c.awaits(t) {
		return
	}
	number := int(t.From.Number())
	jb := &c.Jobs.list[number]
	jb.waiting &^= 1 << t.Copy
	switch f.Type {
	case wire.ListReply:
		c.handleListResponse(number, jb, int(t.Copy), f)
	case wire.FillReply:
		c.handleFillResponse(jb, int(t.Copy), s, f)
	case wire.DigestReply:
		c.handleDigestResponse(jb, int(t.Copy), f)
	}
	if jb.waiting == 0 {
		c.Hints.Partitions.ScheduleRepairs()
	}
}

// Repaired reports the end of a key's repair to the replay or job that requested it.
func (c *Healing) Repaired(from peers.From) {
	if from.Caller() == peers.ByEarlyCorrection {
		c.EarlyCorrection.onRepaired(from.Number())
		return
	}
	c.Jobs.list[from.Number()].underRepair--
	c.Hints.Partitions.ScheduleRepairs()
}
