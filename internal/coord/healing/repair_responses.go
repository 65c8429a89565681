package healing

import (
	"github.com/distributedstorage/ds/internal/coord/peers"
	"github.com/distributedstorage/ds/internal/kv/wire"
)

// JobAnswers takes what servers answer to jobs.
type JobAnswers struct{ *Healing }

// asks reports whether the job still waits for this call.
func (c JobAnswers) asks(t *peers.Call) bool { return c.Jobs.list[t.From.Number()].gen == t.Gen }

// Late implements peers.Caller. A job goes on waiting: if it ended, it would only be asked for again.
func (c JobAnswers) Late(t *peers.Call, s *peers.Server, _ bool) {
	if !c.asks(t) {
		c.Peers.LetGo(s, t.RequestID)
	}
}

// GiveUp implements peers.Caller.
func (c JobAnswers) GiveUp(t *peers.Call, s *peers.Server) {
	c.Peers.LetGo(s, t.RequestID)
	c.Gone(t, s)
}

// Gone implements peers.Caller.
func (c JobAnswers) Gone(t *peers.Call, _ *peers.Server) {
	if c.asks(t) {
		c.abortJob(int(t.From.Number()))
	}
}

// Answered implements peers.Caller. When all copies have answered, the job goes on.
func (c JobAnswers) Answered(t *peers.Call, s *peers.Server, f *wire.Frame) {
	if !c.asks(t) {
		return
	}
	number := int(t.From.Number())
	jb := &c.Jobs.list[number]
	jb.waiting &^= 1 << t.Copy
	switch f.Type {
	case wire.ListReply:
		c.jobReply(number, jb, int(t.Copy), f)
	case wire.FillReply:
		c.filled(jb, int(t.Copy), s, f)
	case wire.DigestReply:
		c.checkReply(jb, int(t.Copy), f)
	}
	if jb.waiting == 0 {
		c.Hints.Partitions.GoOn()
	}
}

// Repaired takes the word that the repair of a key has ended, for who has asked for it.
func (c *Healing) Repaired(from peers.From) {
	if from.Asker() == peers.ByEarlyCorrection {
		c.Payments.repaired(from.Number())
		return
	}
	c.Jobs.list[from.Number()].under--
	c.Hints.Partitions.GoOn()
}
