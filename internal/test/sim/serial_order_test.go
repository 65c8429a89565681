package sim

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/frontend/resp/resptest"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/placement"
	"github.com/distributedstorage/ds/internal/kv/wire"
)

// callOutcome is what a client knows about the effect of a request.
type callOutcome int

const (
	callPending  callOutcome = iota
	callExecuted             // it took effect once, before its reply
	callRefused              // it had no effect
	callUnknown              // it may take effect until the store has healed
)

// serialCall is a request of a trial.
type serialCall struct {
	client   *serialClient
	previous *serialCall // of its client, or nil

	line    string
	in      step.Input
	outcome callOutcome
	answer  string
	changes []serialChange // the notifications that came with its reply

	snapshot *serialSnapshot // nil unless its reply arrives in slices

	sent, ended   serialMoment
	closed        int    // the event at which its blocked client disconnected, or 0
	killed        int    // the event at which its client was killed, if it was pending then; or 0
	dropped       bool   // it was refused because its client was killed
	abandoned     bool   // it was refused because its client had hung up
	unblocked     bool   // CLIENT UNBLOCK was sent for it
	lastSeq       uint64 // of the router's versions, when it was sent
	staged        bool   // it has had step.ReplyStaged
	starved       bool   // it was still blocked when everything else had ended
	setup         bool   // it had ended or was blocked before the concurrent part
	expiryDurable bool   // at its reply, no restart could have returned to a time before the expiry
	final         bool   // it reads the healed store
}

// serialMoment is a position in a trial's log, and the wall time in milliseconds.
type serialMoment struct {
	event  int
	millis int64
}

// serialChange is the notification of a write.
type serialChange struct {
	db           kv.DB
	key, command string
	exists       bool
}

func appendChange(list []serialChange, db kv.DB, key []byte, c command.Change) []serialChange {
	if !c.Wrote || c.Command.ReadsStreams() { // an attempt without a reply may have created the consumer
		return list
	}
	return append(list, serialChange{db, string(key), c.Command.Name, c.Exists})
}

const notCounted, noReply = "not counted", "no reply"

func (c *serialCall) format(r *step.Reply, body []byte) string {
	if c.line == "dbsize" {
		return fmt.Sprint(len(listedNames(body)))
	}
	if c.in.Op == step.OpListRange {
		return joinMatching(listedNames(body), strings.TrimPrefix(c.line, "keys "))
	}
	if r.Code == step.ReplyList {
		return fmt.Sprint(slices.Contains(listedNames(body), string(c.in.Key)))
	}
	if r.Code == step.ReplyTurn {
		return "turn"
	}
	if r.Code == step.ReplyCount {
		if wire.HasPartition(body, c.in.Partition) {
			return notCounted
		}
		return fmt.Sprint(r.N)
	}
	if _, isAdmin := serialAdminRequests[c.line]; isAdmin {
		return fmt.Sprint("a reply of type ", r.Code, " ", r.Text)
	}
	return formatAnswer(r, body)
}

// precedes reports whether c must take effect before d. A listing may show a write that a later one omits,
// as long as that write has no reply.
func (c *serialCall) precedes(d *serialCall) bool {
	if c.outcome != callExecuted {
		return false
	}
	pipelined := c.in.Conn == d.in.Conn && c.in.Tag < d.in.Tag
	timedOut := c.in.Op == step.OpBlocking && c.answer == "nil"
	onlyReads := strings.HasPrefix(c.line, "get") || strings.HasPrefix(c.line, "xread ") || timedOut
	switch {
	case c.client.hasTurns && onlyReads: // the front end sends its reply after the earlier ones
		return pipelined
	case d.in.Op == step.OpTurn && c.ended.event < d.ended.event: // a message takes effect with the reply
		return true
	case c.in.Op == step.OpList, c.in.Op == step.OpCount:
		return false
	case d.in.Op == step.OpList, d.in.Op == step.OpCount: // they join no queue, so they may pass c's pipeline
		return pipelined || c.isReceivedBefore(d.sent)
	}
	gone := c.closed != 0 && c.closed < d.sent.event && !c.client.hasTurns // which may follow a turn that has no reply yet
	fenced := c.killed != 0 && c.killed < d.sent.event && c.queuesWith(d)
	// A write that its own transaction has flushed is not stored, so later writes do not wait for its reply.
	ordered := d.outcome == callExecuted && !strings.Contains(d.line, "flushdb")
	announced := ordered && c.ended.event < d.ended.event && slices.ContainsFunc(c.changes, d.changesKey)
	return pipelined || gone || fenced || announced || c.ended.event < d.sent.event
}

// isReceivedBefore reports whether c's client had the reply at a moment. The front end sends replies in
// order.
func (c *serialCall) isReceivedBefore(at serialMoment) bool {
	return c == nil || c.ended.event < at.event && c.previous.isReceivedBefore(at)
}

// queuesWith reports whether two calls meet in a key queue, or at the gate of a database. A listing, a turn,
// and a flush in a transaction join no queue.
func (c *serialCall) queuesWith(d *serialCall) bool {
	isGated := func(c *serialCall) bool { return c.in.Op == step.OpFlush || c.in.Op == step.OpSwap }
	ours, theirs := c.queuedKeys(), d.queuedKeys()
	sharesKey := slices.ContainsFunc(ours, func(key string) bool { return slices.Contains(theirs, key) })
	return c.in.DB == d.in.DB && (sharesKey || isGated(c) && len(theirs) > 0 || isGated(d) && len(ours) > 0)
}

var serialKeyNames = regexp.MustCompile(`\bk\d+`)

func (c *serialCall) queuedKeys() []string {
	if c.in.Op == step.OpList || c.in.Op == step.OpListRange || c.in.Op == step.OpCount {
		return nil
	}
	return serialKeyNames.FindAllString(c.line, -1)
}

func (c *serialCall) changesKey(of serialChange) bool {
	if of.command == "del" { // it may have found nothing, and then no client is notified
		return false
	}
	if foundNothing := strings.HasPrefix(c.line, "del ") && c.answer == "0"; foundNothing {
		return false
	}
	return slices.ContainsFunc(c.changes, func(own serialChange) bool { return own.db == of.db && own.key == of.key })
}

// orderSearch looks for a serial order of a trial's calls, depth first.
type orderSearch struct {
	*serialTrial
	candidates []*serialCall
	deadEnds   map[uint64][]string // the model's states, by the bitmap of the candidates that are left
}

// findOrder returns the model after an order of the calls that gives their answers, or nil.
func (w *serialTrial) findOrder() *resptest.Core {
	s := orderSearch{serialTrial: w, deadEnds: map[uint64][]string{}}
	for _, c := range w.calls {
		if w.constrainsOrder(c) {
			s.candidates = append(s.candidates, c)
		}
	}
	slices.SortFunc(s.candidates, compareLikelyOrder)
	return s.extend(w.model, 1<<len(s.candidates)-1)
}

// compareLikelyOrder makes the search try the order of the replies first, and the calls of unknown outcome
// last.
func compareLikelyOrder(a, b *serialCall) int {
	return cmp.Or(cmp.Compare(a.outcome, b.outcome), cmp.Compare(a.ended.event, b.ended.event))
}

// constrainsOrder is false for a call that has no effect, and whose answer says nothing about the keys.
func (w *serialTrial) constrainsOrder(c *serialCall) bool {
	_, isAdmin := serialAdminRequests[c.line]
	switch {
	case c.outcome == callRefused, c.in.Op == step.OpKill, c.in.Op == step.OpSettled, isAdmin, c.usesJobs():
		return false
	case c.in.Op == step.OpBlocking && c.answer == "nil" && (c.closed != 0 || c.killed != 0):
		return false // it may have stopped examining its keys, and no client gets the reply
	case c.in.Watched && c.answer == "nil" && c.client.closed: // its watches have ended with its connection
		return false
	case c.in.Op == step.OpCount: // of one partition, which the model must have to itself
		return c.answer != notCounted && !w.restarted && w.hasOwnPartition(c.in.Key)
	case c.in.Op == step.OpTurn:
		return c.outcome == callExecuted
	case c.in.Op == step.OpList, c.in.Op == step.OpListRange, c.in.Watched && c.answer == "nil":
		return !w.restarted // they may notice a write that the restart undoes
	}
	return true
}

func (s *orderSearch) extend(model *resptest.Core, left uint64) *resptest.Core {
	var calls []*serialCall
	healed := false // the final reads have begun, so a call of unknown outcome can't take effect anymore
	for i, c := range s.candidates {
		if left>>i&1 == 0 {
			healed = healed || c.final
		} else if c.outcome == callExecuted {
			calls = append(calls, c)
		}
	}
	if len(calls) == 0 {
		return model
	}
	if states := s.deadEnds[left]; states != nil && slices.Contains(states, model.State()) {
		return nil
	}
	for i, c := range s.candidates {
		if left>>i&1 == 0 || healed && c.outcome == callUnknown {
			continue
		}
		if slices.ContainsFunc(calls, func(other *serialCall) bool { return other.precedes(c) }) {
			continue
		}
		skipsWrite := s.skipsWrite(c, left)
		for _, next := range s.outcomes(model, c) {
			if skipsWrite && next.State() != model.State() {
				continue
			}
			if final := s.extend(next, left&^(1<<i|s.overwrittenBy(c))); final != nil {
				return final
			}
		}
	}
	s.deadEnds[left] = append(s.deadEnds[left], model.State())
	return nil
}

// skipsWrite reports whether a write is left that c's client has sent before c, and that a crash has left without a
// reply. A crash keeps a prefix of each pipeline, so c may then change nothing.
func (s *orderSearch) skipsWrite(c *serialCall, left uint64) bool {
	for i, earlier := range s.candidates {
		isLeft := left>>i&1 == 1 && earlier.client == c.client && earlier.in.Tag < c.in.Tag
		mayFail := earlier.in.Op == step.OpBlocking || earlier.in.Watched ||
			strings.Contains(earlier.line, "fail") || strings.Contains(earlier.line, "hold")
		if isLeft && earlier.answer == noReply && !mayFail && c.answer == noReply {
			return true
		}
	}
	return false
}

// outcomes returns the states in which a call can leave the model, given its answer.
func (s *orderSearch) outcomes(model *resptest.Core, c *serialCall) (states []*resptest.Core) {
	times := []int64{c.sent.millis}
	if c.sent.millis < s.expiry && (c.ended.millis >= s.expiry || c.outcome == callUnknown) {
		times = append(times, s.expiry)
	}
	inputs := []step.Input{c.in}
	if words := strings.SplitN(c.line, " ", 5); words[0] == "brpop" && len(words) == 4 && !c.starved {
		// It examines one key at a time, so the first may have been filled when it takes from the second.
		inputs = append(inputs, s.parseRequest("brpop "+words[2]+" 0"))
	}
	for _, now := range times {
		if now >= s.expiry && !c.expiryDurable && s.revealsExpiry(model, c) {
			continue
		}
		for _, in := range inputs {
			var changes []serialChange
			next := model.Clone()
			next.Now = func() int64 { return now }
			next.OnChange = func(db kv.DB, key []byte, c command.Change) { changes = appendChange(changes, db, key, c) }
			reply, body := next.Execute(&in)
			matches := c.format(&reply, body) == c.answer && (!s.Notifies || slices.Equal(changes, c.changes))
			if matches || c.outcome == callUnknown && reply.Text != errSerialScript {
				states = append(states, next)
			}
		}
	}
	return states
}

// revealsExpiry reports whether a call would have had another answer before the trial's time of expiry.
func (s *orderSearch) revealsExpiry(model *resptest.Core, c *serialCall) bool {
	if strings.Contains(c.line, fmt.Sprint(s.expiry)) {
		return false // it deletes what it sets a past expiry for
	}
	before := model.Clone()
	before.Now, before.OnChange = func() int64 { return s.expiry - 1 }, nil
	reply, body := before.Execute(&c.in)
	return c.format(&reply, body) != c.answer
}

// overwrittenBy returns the bitmap of the candidates that can't take effect after c: an acknowledged SET or DEL
// replaces whatever a crashed router may have written to its key.
func (s *orderSearch) overwrittenBy(c *serialCall) (calls uint64) {
	if c.outcome != callExecuted || c.in.Op != step.OpCommand || c.in.Cmd.Name != "set" && c.in.Cmd != command.Del {
		return 0
	}
	for i, old := range s.candidates {
		sameKey := old.in.DB == c.in.DB && string(old.in.Key) == string(c.in.Key)
		if sameKey && old.outcome == callUnknown && old.ended.event < c.sent.event {
			calls |= 1 << i
		}
	}
	return calls
}

// checkSuccess checks the rules that must hold at the moment of a successful reply.
func (w *serialTrial) checkSuccess(c *serialCall, r *step.Reply) {
	timedOut := c.in.Op == step.OpBlocking && c.answer == "nil"
	if request, isAdmin := serialAdminRequests[c.line]; isAdmin {
		if r.Code != request.reply && !w.faulty {
			w.t.Fatalf("call %d has a reply of the wrong type", r.Tag)
		}
		return
	}
	if timedOut && !c.starved && !c.unblocked {
		timeout := c.in.Statements[0].Args[0].N
		if timeout == 0 || c.ended.millis-c.sent.millis < timeout {
			w.t.Fatalf("call %d has timed out early", r.Tag)
		}
	}
	showsKeys := !timedOut && c.in.Op < step.OpResize && c.in.Op != step.OpTurn
	if w.faulty && showsKeys && w.Router.Vitals().Doubts {
		w.t.Fatalf("call %d succeeds although the router may have been replaced", r.Tag)
	}
	movesDatabase := func(c *serialCall) bool { return c.in.Op == step.OpSwap || strings.Contains(c.line, "flushdb") }
	if !strings.HasPrefix(c.line, "mset ") || slices.ContainsFunc(w.calls, movesDatabase) {
		return
	}
	for _, key := range c.in.Statements[0].Keys {
		holders := w.Holders(kv.HashKey(w.StoredDB(0), key).Partition())
		hasOwnDisk := func(server placement.Server) bool { return w.Config.ServersOnJournalDisk>>server&1 == 0 }
		if !slices.ContainsFunc(holders, hasOwnDisk) {
			continue // the crashes of the trials check that the journal has it
		}
		disks := 1 // of the journal
		if w.Config.ReplicatedJournal {
			disks = 2
		}
		for _, s := range w.Servers {
			if s.DurableHead(w.StoredDB(0), key).Version.Seq > c.lastSeq {
				disks++
			}
		}
		if !w.faulty && (r.Buffered || disks < w.Geometry.Copies()) || disks == 1 && !r.Buffered {
			w.t.Fatalf("call %d succeeds with %s on %d disks (Buffered: %t)", r.Tag, key, disks, r.Buffered)
		}
	}
}

// checkReplyOrder checks the rules about two calls that a serial order does not express.
func (w *serialTrial) checkReplyOrder(earlier, later *serialCall) {
	if earlier.dropped && earlier.client == later.client && len(later.changes) > 0 && !w.faulty {
		w.t.Fatalf("call %d has written, although the kill has dropped call %d", later.in.Tag, earlier.in.Tag)
	}
	if earlier.abandoned && earlier.client == later.client && later.outcome == callExecuted {
		w.t.Fatalf("call %d has run, although the hang-up has dropped call %d", later.in.Tag, earlier.in.Tag)
	}
	if earlier.outcome != callExecuted || later.outcome != callExecuted {
		return
	}
	overtaken := later.ended.event < earlier.ended.event
	publish := strings.HasSuffix(earlier.line, "publish") && strings.HasSuffix(later.line, "publish")
	samePop := earlier.line == later.line && strings.HasPrefix(later.line, "brpop") && !later.usesJobs() // those may be paused
	passesBlocked := earlier.setup && earlier.starved && later.line == "rpop "+strings.Fields(earlier.line)[1]
	switch {
	case overtaken && later.in.Op == step.OpSettled && earlier.in.Op < step.OpServers:
		w.t.Fatalf("the barrier %d has not waited for call %d", later.in.Tag, earlier.in.Tag)
	case overtaken && publish && earlier.in.Conn == later.in.Conn:
		w.t.Fatalf("the message of call %d precedes that of call %d", later.in.Tag, earlier.in.Tag)
	case (samePop && earlier.starved || passesBlocked) && later.answer != "nil" && !w.faulty:
		w.t.Fatalf("call %d has taken the element for which call %d had waited longer", later.in.Tag, earlier.in.Tag)
	}
}
