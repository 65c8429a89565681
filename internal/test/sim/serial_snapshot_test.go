package sim

import (
	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/test/require"
)

// serialSnapshot is a long reply that its client reads in slices, while other clients change the key. The
// call takes effect before its first reply, and its answer is all slices together.
type serialSnapshot struct {
	first    step.Reply
	openedAt serialMoment
	items    int64 // read so far
	body     []byte
	reading  bool // a step.OpReadSnapshot is in progress
	closes   bool // see step.Input.CloseAtEnd; otherwise the client drops the snapshot
}

func (w *serialTrial) startSnapshot(c *serialCall, r *step.Reply) {
	at := w.note("    %d has a snapshot of %d items", r.Tag, r.N)
	c.snapshot = &serialSnapshot{first: *r, openedAt: at, closes: w.rng.IntN(2) == 0}
}

// continueSnapshots requests the next slices, and reports whether there were any.
func (w *serialTrial) continueSnapshots() (sent bool) {
	for _, c := range w.calls {
		s := c.snapshot
		switch {
		case s == nil || s.reading || c.outcome != callPending:
		case c.client.closed:
			w.endCall(c, callRefused, "its client has gone")
		default:
			require.NoError(w.t, w.Router.core.AuditPins())
			s.reading, sent = true, true
			w.Router.Step(step.Input{
				Kind: step.InRequest, Op: step.OpReadSnapshot, Conn: c.in.Conn, Tag: c.in.Tag, Token: s.first.Snapshot,
				Args: command.Args{N: s.items, M: drawOne[int64](w.rng, 7, 1000)}, CloseAtEnd: s.closes,
			})
		}
	}
	return sent
}

// finishSnapshots reads the snapshots as far as they get without the clock.
func (w *serialTrial) finishSnapshots() {
	for w.continueSnapshots() {
		w.Settle()
	}
}

func (w *serialTrial) recordSlice(c *serialCall, r *step.Reply, body []byte) {
	s := c.snapshot
	s.reading = false
	if r.Code != s.first.Code {
		w.endCall(c, callRefused, r.Fault.Text()+r.Text)
		if !w.faulty && !c.client.killed {
			w.t.Fatalf("call %d has lost its snapshot without a cause", r.Tag)
		}
		return
	}
	s.items += r.N
	s.body = append(s.body, body...)
	if s.items < s.first.N {
		return
	}
	w.endCall(c, callExecuted, formatAnswer(&s.first, s.body))
	c.ended = s.openedAt
	if !s.closes && !c.client.closed {
		w.Router.Enqueue(step.Input{Kind: step.InRequest, Op: step.OpDropSnapshot, Conn: r.Conn, Token: s.first.Snapshot})
	}
}
