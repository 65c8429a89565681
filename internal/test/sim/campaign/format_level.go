package campaign

import (
	"math"
	"slices"
	"strings"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/rows"
	"github.com/distributedstorage/ds/internal/coord/status"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/server/replica"
	"github.com/distributedstorage/ds/internal/test/sim/oracle"
)

// Some runs with collections begin with a router of an earlier release, and so at a low format level, which has
// neither documents nor group rows. During the faults that router is upgraded, at once or release by release,
// and an operator tries to raise the level.

const (
	// One of those runs in lowLevelOneIn begins at a low level.
	lowLevelOneIn = 3
	// In such a run, one step in raiseOneIn is followed by an attempt to raise the level.
	raiseOneIn = 12
)

// formatOperator raises the format level, and checks what the store does before and after.
type formatOperator struct {
	*env
	workload *collectionWorkload
	raisedAt int64 // logical time from which the store must have kv.LevelDocuments
	isDone   bool  // a request has reached the newest level
}

func newFormatOperator(e *env, workload *collectionWorkload) *formatOperator {
	f := &formatOperator{env: e, workload: workload, isDone: !e.p.LowLevel}
	if e.p.LowLevel {
		f.raisedAt = math.MaxInt64
		e.w.SetRouterLevel(kv.LevelCollections)
	}
	return f
}

// routerLevel returns the highest level that all routers can read.
func (f *formatOperator) routerLevel() kv.FormatLevel { return f.w.RouterLevels.CommonLevel() }

// maybeRaise sometimes requests an upgrade, until the store has the newest level. It does not wait for the reply.
func (f *formatOperator) maybeRaise(s *Step) {
	cw := f.workload
	if f.isDone || s.Roll>>16%raiseOneIn != 0 || !cw.connect(0) {
		return
	}
	releases := kv.FormatLevel(max(s.Amount-1, 0)) // scenarios have steps without an amount
	f.w.SetRouterLevel(min(f.routerLevel()+releases, kv.NewestLevel))
	f.tag++
	f.tracef("raise the format level; the routers support level %d", f.routerLevel())
	cw.unchecked[f.tag] = f.handleReply
	client := cw.clients[0]
	in := step.Input{Kind: step.InRequest, Op: step.OpFormat, Conn: client.conn, Tag: f.tag, Args: command.Args{Value: []byte("raise")}}
	f.w.As(client.router, func() { client.router.Request(in) })
}

func (f *formatOperator) handleReply(rp *step.Reply, body []byte) {
	if rp.Code != step.ReplyFormat {
		return
	}
	format, err := status.DecodeFormat(body)
	if err != nil || format.Level > f.routerLevel() {
		f.failf("NOLOSS", "", "the format level is raised, although a router cannot read it")
	}
	f.cover(stateLevelRaised)
	f.raisedAt = min(f.raisedAt, f.clock)
	f.isDone = f.isDone || format.Level == kv.NewestLevel
}

// coverRows counts the kinds of rows in which a step writes the hints of commit groups.
func (f *formatOperator) coverRows(e *step.Effects) {
	for _, op := range e.Journal {
		key := e.JournalBytes[op.Key.From:op.Key.To]
		switch {
		case op.Delete:
		case key[0] == rows.RowGroup && len(rows.ReadRows(key, op.FindValue(e.JournalBytes))) == 0:
			f.cover(stateGroupRowMarked)
		case key[0] == rows.RowGroup && f.p.LowLevel:
			f.cover(stateGroupRowAfterRaise)
		}
	}
}

// checkWrite checks that every router can read a record that a server gets.
func (f *formatOperator) checkWrite(w *replica.Write) {
	if w.Head.Level(w.DB) > f.routerLevel() {
		f.failf("NOLOSS", "", "a server gets %q as a %s, which a router cannot read", w.Key, w.Head.Type)
	}
}

// checkRefusal checks a call that was refused because the level is too low. Only documents need the
// operator's upgrade, and only the loss of the journal can lower it.
func (f *formatOperator) checkRefusal(c *collectionCall) {
	isJSON := func(s oracle.Statement) bool { return strings.HasPrefix(s.Argv[0], "json.") }
	switch {
	case !slices.ContainsFunc(c.Statements, isJSON):
		f.failf("LIVE", "", "a call without documents needs a higher format level: %s", c)
	case c.Began > f.raisedAt && !f.p.JournalFaults:
		f.failf("NOLOSS", "", "the format level has fallen: %s", c)
	}
}
