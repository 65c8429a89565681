package coord

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv/wire"
)

// A change is told when its write is settled, not before, and before the command is answered.
func TestChangesAreToldOnceSettled(t *testing.T) {
	r := newRig(t, wire.DurabilityAlways)
	r.e.NotifyFlags = command.Notify
	batch := batchOf(command.Set, 2)
	r.step(batch...)
	if len(r.e.Changes) != 0 {
		t.Fatal("a write is told before any server has it")
	}
	confirmed := r.answer()
	r.step(confirmed[0])
	if len(r.e.Changes) != 0 {
		t.Fatal("a write is told that one of its copies lacks")
	}
	r.step(confirmed[1:]...)
	if len(r.e.Changes) != 2 || len(r.e.Replies) != 2 {
		t.Fatalf("%d changes are told, and %d commands answered", len(r.e.Changes), len(r.e.Replies))
	}
	for i := range r.e.Changes {
		c := &r.e.Changes[i]
		key := string(r.e.Bytes[c.Key.From:c.Key.To])
		if want := string(batch[r.e.Replies[c.Before].Tag].Key); key != want || !c.Changed() || r.e.Replies[c.Before].Code != command.OK {
			t.Errorf("%s is told before the answer for %s", key, want)
		}
	}
	r.e.NotifyFlags = 0
	r.run(t, batchOf(command.Set, 2), command.OK)
	if len(r.e.Changes) != 0 {
		t.Error("a change is told that nobody wants to know")
	}
}

// When a core gives up, nobody tells caches of changes any more.
func TestCachesForgetWhenTheCoreGivesUp(t *testing.T) {
	r := newRig(t, wire.DurabilityAlways)
	r.step(step.Input{Kind: step.InJournalFailed})
	r.e.Reset()
	r.core.Retire(r.now, &r.e)
	if len(r.e.Changes) != 1 || !r.e.Changes[0].All {
		t.Errorf("it tells %+v", r.e.Changes)
	}
}

// Of steps that are written together, each is told before its own answer, in the order in which they ran.
func TestChangesOfJoinedSteps(t *testing.T) {
	r := newRig(t, wire.DurabilityAlways)
	r.e.NotifyFlags = command.Notify
	var batch []step.Input
	for i := range 3 {
		argv := bytes.Fields(fmt.Appendf(nil, "mset shared 1 own%d 1", i))
		s, _ := step.NewStatement(command.MSet, argv, &command.Args{}, 0)
		batch = append(batch, step.Input{Kind: step.InRequest, Op: step.OpMultiKey, Conn: 1, Tag: uint64(i), Statements: []step.Statement{s}})
	}
	r.step(batch...)
	told := ""
	for range 10 {
		for i := range r.e.Changes {
			c := &r.e.Changes[i]
			told += fmt.Sprintf("%s before %d, ", r.e.Bytes[c.Key.From:c.Key.To], r.e.Replies[c.Before].Tag)
		}
		in := r.answer()
		if r.e.JournalSeq > 0 {
			in = append(in, step.Input{Kind: step.InJournalSynced, Seq: r.e.JournalSeq})
		}
		r.step(in...)
	}
	if want := "shared before 0, own0 before 0, shared before 1, own1 before 1, shared before 2, own2 before 2, "; told != want {
		t.Errorf("told: %s", told)
	}
	if n := r.core.Vitals().Joined; n != 1 {
		t.Errorf("%d steps were written with another one", n)
	}
}
