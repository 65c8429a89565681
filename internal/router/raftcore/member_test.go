package raftcore

import (
	"strings"
	"testing"

	pb "go.etcd.io/raft/v3/raftpb"
)

func founded(t *testing.T) *world {
	w := newWorld(t)
	w.start(0, 1, 2)
	w.settle()
	w.leader()
	return w
}

func TestFoundsOnceAllAreThere(t *testing.T) {
	w := newWorld(t)
	w.start(0, 1)
	w.settle()
	w.pass(100)
	if w.serving() >= 0 || w.disks[0].At.Group != 0 {
		t.Fatalf("two of three have founded a group: %s", w.state())
	}
	w.start(2)
	w.settle()
	lead := w.leader()
	if !w.write(lead, "a") || !w.ask(lead) {
		t.Error("the leader gets no answers")
	}
	w.same("a", 0, 1, 2)
}

func TestNextLeaderHasAll(t *testing.T) {
	w := founded(t)
	first := w.leader()
	epoch := w.cores[first]
	w.write(first, "a")
	w.kill(first)
	second := w.leader()
	if w.cores[second] <= epoch {
		t.Errorf("epoch %d follows %d", w.cores[second], epoch)
	}
	if !w.write(second, "b") {
		t.Error("two of three don't do")
	}
	w.start(first)
	w.settle()
	w.same("a b", 0, 1, 2)
}

// A leader that is cut off confirms nothing, and another one takes over.
func TestLeaderThatIsCutOff(t *testing.T) {
	w := founded(t)
	first := w.leader()
	w.isolate(first, true)
	if w.write(first, "lost") || w.ask(first) {
		t.Error("a leader that is cut off goes on")
	}
	w.pass(50)
	second := w.leader()
	if second == first || w.cores[first] != 0 {
		t.Errorf("the lead went from %d to %d: %s", first, second, w.state())
	}
	w.write(second, "a")
	w.isolate(first, false)
	w.settle()
	w.same("a", 0, 1, 2)
}

// Who stops hands the lead over. If nobody can take it, the member leads no more all the same, for it has
// no core.
func TestYields(t *testing.T) {
	w := founded(t)
	first := w.leader()
	w.write(first, "a")
	to := (first + 1) % Members
	w.step(first, Input{Kind: InTransferLeadership, From: to})
	w.settle()
	if w.cores[first] != 0 || w.serving() != to {
		t.Errorf("the lead went from %d to %d, not %d: %s", first, w.serving(), to, w.state())
	}
	epoch := w.cores[to]
	w.isolate(first, true)
	w.apart[to][3-first-to] = true // it hears of the other one, which does not hear it
	w.step(to, Input{Kind: InTransferLeadership, From: to})
	for range electionTicks {
		w.step(to, Input{Kind: InTick})
	}
	if w.cores[to] != 0 {
		t.Errorf("it still leads: %s", w.state())
	}
	w.apart[to][3-first-to] = false
	w.isolate(first, false)
	if next := w.leader(); w.cores[next] <= epoch {
		t.Errorf("epoch %d follows %d", w.cores[next], epoch)
	}
}

// A beat answers only those who asked before it began.
func TestBeatIsNotFromBefore(t *testing.T) {
	w := founded(t)
	lead := w.leader()
	w.step(lead, Input{Kind: InReadIndex, Epoch: w.cores[lead], N: 1000})
	w.step(lead, Input{Kind: InReadIndex, Epoch: w.cores[lead], N: 1001}) // while that is on its way
	for n := range w.members {
		if n != lead {
			w.isolate(n, true)
		}
	}
	w.settle()
	if w.beats[lead] != 0 {
		t.Errorf("beat %d came back from nobody", w.beats[lead])
	}
}

// Half a step never happened.
func TestStepsAreWhole(t *testing.T) {
	w := newWorld(t)
	w.cfg.PieceBytes = 4
	w.start(0, 1, 2)
	w.settle()
	first := w.leader()
	w.write(first, "0123456789")
	// The next step's first piece alone reaches the others.
	other := (first + 1) % Members
	w.n++
	w.step(first, Input{Kind: InPropose, Epoch: w.cores[first], Step: []byte("abcdefghij"), N: w.n})
	for n := range w.members {
		for i := range w.post[n] {
			if msg := w.post[n][i].msg; msg != nil && len(msg.GetEntries()) > 1 {
				msg.Entries = msg.Entries[:1]
			}
		}
	}
	var kept []letter
	for _, l := range w.post[other] {
		if l.from == first && len(kept) == 0 && l.msg != nil && len(l.msg.GetEntries()) > 0 {
			kept = append(kept, l)
		}
	}
	w.post[other] = kept
	w.post[(first+2)%Members] = nil
	w.members[first], w.cores[first] = nil, 0
	w.settle()
	w.start(first)
	second := w.leader()
	w.write(second, "k")
	w.same("0123456789 k", 0, 1, 2)
}

// Who was away for long is sent all rows.
func TestAllRows(t *testing.T) {
	w := newWorld(t)
	w.cfg.LogBytes = 10
	w.start(0, 1, 2)
	w.settle()
	lead := w.leader()
	away := (lead + 1) % Members
	w.write(lead, "before")
	w.kill(away)
	var rows []string
	for _, r := range strings.Split("a b c d e f g h i j k l m n o p q r s t", " ") {
		w.write(lead, r)
		rows = append(rows, r)
	}
	sent := w.sent
	w.start(away)
	w.settle()
	w.same("before "+strings.Join(rows, " "), 0, 1, 2)
	if w.sent == sent {
		t.Error("the log was not cut")
	}
	if n := len(w.disks[lead].Log); n > 30 {
		t.Errorf("the log has %d entries", n)
	}
	w.kill(lead)
	w.write(w.leader(), "u")
	w.start(lead)
	w.settle()
	w.same("before "+strings.Join(rows, " ")+" u", 0, 1, 2)
}

// An empty volume is somebody else, and takes part once it has all rows.
func TestWipedMemberIsLetIn(t *testing.T) {
	w := founded(t)
	lead := w.leader()
	w.write(lead, "a")
	wiped := (lead + 1) % Members
	w.kill(wiped)
	w.wipe(wiped)
	w.start(wiped)
	w.settle()
	w.pass(20)
	w.same("a", 0, 1, 2)
	if conf := w.disks[lead].At.Conf; !full(conf) || !w.members[lead].has(w.disks[wiped].ID) {
		t.Fatalf("it is no member: %v", conf)
	}
	w.kill(lead) // now it counts
	if next := w.leader(); !w.write(next, "b") {
		t.Error("it does not confirm")
	}
}

// A volume whose place was taken does not come back as a member, and one with a store of its own does
// not become one.
func TestVolumesThatAreRefused(t *testing.T) {
	for text, put := range map[string]func(before *volume) *volume{
		"taken the place": func(before *volume) *volume { return before },
		"store of its own": func(before *volume) *volume {
			return &volume{Stored: Stored{Incarnation: Incarnation{ID: NewID(99, before.ID.Number())}, Rows: true}}
		},
		"different groups": func(before *volume) *volume {
			other := before.clone()
			other.ID, other.At.Group = NewID(99, before.ID.Number()), 77
			return other
		},
	} {
		w := founded(t)
		lead := w.leader()
		n := (lead + 1) % Members
		before := w.disks[n]
		w.kill(n)
		w.wipe(n)
		w.start(n)
		w.settle()
		w.pass(20)
		w.kill(n)
		w.disks[n] = put(before)
		w.start(n)
		w.settle()
		w.pass(20)
		if !strings.Contains(w.refusals, text) || w.disks[n].ID == w.disks[lead].ID || w.members[lead].has(w.disks[n].ID) {
			t.Errorf("want %q: %s, refused: %s", text, w.state(), w.refusals)
		}
		if !w.write(w.leader(), "a") {
			t.Error("the others don't go on")
		}
	}
}

// Two empty volumes make no store beside the one that is left.
func TestTwoWipedMembersFoundNothing(t *testing.T) {
	for _, up := range []bool{true, false} { // whether the third can tell
		w := founded(t)
		lead := w.leader()
		w.write(lead, "a")
		w.pass(2)
		for n := range Members {
			w.kill(n)
		}
		for _, n := range []int{(lead + 1) % Members, (lead + 2) % Members} {
			w.wipe(n)
			w.start(n)
		}
		if up {
			w.start(lead)
		}
		w.settle()
		w.pass(200)
		if n := w.serving(); n >= 0 {
			t.Errorf("member %d leads an empty store", n)
		}
		for n, m := range w.members {
			if m != nil && (m.Left() == lead) != up {
				t.Errorf("the third is up: %v; member %d finds that only %d is left", up, n, m.Left())
			}
		}
	}
}

// Volumes that were let in since their members have met count as those of the group.
func TestMembersAreNotLeftAlone(t *testing.T) {
	w := founded(t)
	lead := w.leader()
	for n := range Members {
		if left := w.members[n].Left(); left != -1 {
			t.Errorf("member %d finds that only %d is left", n, left)
		}
	}
	w.kill(lead)
	w.wipe(lead)
	w.start(lead)
	w.settle()
	for n := range Members {
		if left := w.members[n].Left(); left != -1 {
			t.Errorf("one was wiped: member %d finds that only %d is left", n, left)
		}
	}
}

// A volume that was restored from a copy has forgotten what it had confirmed.
func TestOlderCopyIsRefused(t *testing.T) {
	for restarts := range 3 { // since the copy was made
		restored(t, restarts, true)
	}
	restored(t, 1, false)
}

// restored has a member start on an older copy, and again and again, as whoever watches over it would do. It
// may not hear at first that it is refused.
func restored(t *testing.T, restarts int, hears bool) {
	w := founded(t)
	lead := w.leader()
	old := (lead + 1) % Members
	backup := w.disks[old].clone()
	for range restarts {
		w.kill(old)
		w.start(old)
		w.settle()
	}
	w.write(lead, "a")
	w.kill(old)
	w.disks[old] = backup
	w.start(old)
	if hears {
		w.settle()
		if text := w.members[old].Refused(); !strings.Contains(text, "older copy") {
			t.Errorf("%d restarts since: refused %q", restarts, text)
		}
	}
	w.deliver(lead)
	w.deliver(3 - lead - old)
	w.kill(lead)
	for range 3 {
		w.kill(old)
		w.start(old)
		w.settle()
	}
	w.pass(100)
	if n := w.serving(); n >= 0 {
		t.Errorf("member %d leads without what was confirmed", n)
	}
}

// Whoever has voted for one member votes for no other one in the same term, also after a restart. If
// it did, both would lead.
func TestVotesOnce(t *testing.T) {
	for _, forgets := range []bool{false, true} {
		if got := ledTwice(t, forgets); got != forgets {
			t.Errorf("a vote is forgotten: %v; two members were elected in a term: %v", forgets, got)
		}
	}
}

func ledTwice(t *testing.T, forgets bool) bool {
	w := founded(t)
	for n := range Members {
		w.kill(n)
	}
	w.start(0, 1, 2)
	for n := range Members { // they meet, and nobody is heard of by both
		w.apart[0][2], w.apart[2][0] = true, true
		w.step(n)
	}
	w.cut(0, 2)
	w.settle()
	if err := w.members[0].node.Campaign(); err != nil {
		t.Fatal(err)
	}
	w.step(0)
	for range 2 { // the vote before the vote, then the vote; the answer is held up
		w.deliver(1)
		if w.disks[1].Hard.GetVote() == 0 {
			w.deliver(0)
		}
	}
	term, answer := w.disks[1].Hard.GetTerm(), w.post[0]
	if ID(w.disks[1].Hard.GetVote()).Number() != 0 {
		t.Fatalf("member 1 has not voted for 0: %v", w.disks[1].Hard)
	}
	w.members[1] = nil
	if forgets {
		w.disks[1].Hard.Vote = nil
	}
	w.post = [Members][]letter{}
	w.start(1)
	w.settle()
	w.members[2].node.Step(&pb.Message{Type: pb.MsgTimeoutNow.Enum(), From: new(uint64(w.disks[1].ID)), To: new(uint64(w.disks[2].ID)), Term: new(term - 1)})
	w.step(2)
	w.settle()
	w.post[0] = answer
	w.settle()
	leads := func(n int) bool { return w.disks[n].Hard.GetTerm() == term && w.members[n].Leads() == n }
	return leads(0) && leads(2)
}

// A store of one router becomes that of the group.
func TestRowsOfOneAreTaken(t *testing.T) {
	w := newWorld(t)
	w.disks[2].Rows, w.disks[2].rows, w.disks[2].Epoch = true, []string{"old"}, 7
	w.start(0, 1, 2)
	w.settle()
	lead := w.leader()
	w.write(lead, "new")
	w.same("old new", 0, 1, 2)
	if w.cores[lead] <= 7 {
		t.Errorf("epoch %d follows 7", w.cores[lead])
	}

	w = newWorld(t)
	w.disks[1].Rows, w.disks[2].Rows = true, true
	w.start(0, 1, 2)
	w.settle()
	w.pass(100)
	if w.serving() >= 0 || !strings.Contains(w.members[1].Refused(), "several routers") {
		t.Errorf("two stores became one: %s", w.state())
	}
}

// Until the leader says that a new volume has joined, it does not follow: whoever stops another member
// earlier leaves the group without a majority. The one that is left is named then.
func TestWhoJoinsDoesNotCountYet(t *testing.T) {
	seen := map[bool]bool{}
	for deliveries := range 60 {
		w := founded(t)
		lead := w.leader()
		first, second := (lead+1)%Members, (lead+2)%Members
		w.kill(first)
		w.wipe(first)
		w.start(first)
		w.deliver(lead)
		for i := range deliveries {
			w.step(lead, Input{Kind: InTick})
			w.deliver(i % Members)
		}
		p := w.members[lead].Progress()[first]
		seen[p.Joins] = true
		w.kill(second)
		w.wipe(second)
		w.start(second)
		w.settle()
		w.pass(100)
		if n := w.serving(); n < 0 && (p.Lacks >= 0 && !p.Joins || w.members[lead].Left() != lead) {
			t.Errorf("after %d deliveries the first was %+v, and %d is left: %s", deliveries, p, w.members[lead].Left(), w.state())
		}
	}
	if len(seen) != 2 {
		t.Errorf("it joins: %v", seen)
	}
}
