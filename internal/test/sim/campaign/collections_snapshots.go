package campaign

import (
	"slices"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/pages"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/test/sim/oracle"
)

// snapshotRead is the state of a call whose reply is a snapshot. The client reads it in slices, while other
// clients change the key. All slices together must be the reply of one moment, before the first reply.
type snapshotRead struct {
	id          uint64
	read, total int64    // members
	words       []string // of the slices so far
	inFlight    bool
	once        bool   // it is a streamed reply, which closes by itself
	text        []byte // of a streamed string
}

// addSlice records the reply to a read.
func (s *snapshotRead) addSlice(r *command.Reply) {
	s.read += r.N
	if r.Kind != command.Bulk {
		s.words = oracle.AppendWords(s.words, r)
		return
	}
	s.text = append(s.text, r.Bytes...)
	s.words = oracle.AppendWords(nil, &command.Reply{Kind: command.Bulk, Bytes: s.text})
}

// beginSnapshot handles the first reply of a call that has opened a snapshot.
func (cw *collectionWorkload) beginSnapshot(c *collectionCall, id uint64, r *command.Reply) {
	cw.cover(stateStreamed)
	c.snapshot = &snapshotRead{id: id, total: r.N, once: c.Statements[0].Argv[0] != "dump"}
	if !c.snapshot.once {
		kind, rest := command.NextReply(r.Bytes)
		members, _ := command.NextReply(rest)
		c.snapshot.total, c.snapshot.words = members.N, oracle.AppendWords(nil, &kind)
	}
	cw.recordEnd(c)
	cw.maybeReadSlice(c)
}

// maybeReadSlice sometimes requests the next slice of a snapshot. While the store heals, it always does.
func (cw *collectionWorkload) maybeReadSlice(c *collectionCall) {
	s, from := c.snapshot, &cw.clients[c.Client]
	if s == nil || s.inFlight || !cw.draining && cw.generator.rng.IntN(3) == 0 {
		return
	}
	s.inFlight = true
	from.router.Enqueue(step.Input{
		Kind: step.InRequest, Op: step.OpReadSnapshot, Conn: from.conn, Tag: c.tag, Token: s.id, CloseAtEnd: s.once,
		Args: command.Args{N: s.read, M: pick[int64](cw.generator.rng, 4, 1000)},
	})
}

// continueSnapshots lets the clients go on reading their snapshots.
func (cw *collectionWorkload) continueSnapshots() {
	cw.dropDeadConnections()
	for _, c := range cw.pending {
		cw.maybeReadSlice(c)
	}
}

// handleSlice handles the reply to a read of a snapshot, and reports whether the call is complete.
func (cw *collectionWorkload) handleSlice(c *collectionCall, r *command.Reply) bool {
	s := c.snapshot
	switch s.inFlight = false; {
	case r.Kind == step.ReplyFault, r.Kind == command.Error && r.Text == pages.ErrNoSnapshot:
		c.reply = "a snapshot has failed"
		c.refuse(cw.clock)
	case r.Kind == command.Error && r.Text == pages.ErrPageLost:
		cw.recordLostPage(c)
	case r.Kind == command.Error, r.N == 0:
		cw.failf("NOLOSS", "", "a snapshot ends after %d of %d members: %s %s", s.read, s.total, r.Text, c)
	default:
		s.addSlice(r)
		if s.read < s.total {
			cw.maybeReadSlice(c)
			return false
		}
		c.Answers = []string{c.Statements[0].Answer(slices.Clone(s.words))}
	}
	if !s.once {
		cw.dropSnapshot(cw.clients[c.Client].conn, s.id)
	}
	return true
}

// dropSnapshot closes a snapshot at the router that has just replied.
func (cw *collectionWorkload) dropSnapshot(conn step.ConnID, id uint64) {
	cw.tag++
	cw.abandoned[cw.tag] = true
	cw.w.Router.Enqueue(step.Input{Kind: step.InRequest, Op: step.OpDropSnapshot, Conn: conn, Tag: cw.tag, Token: id})
}
