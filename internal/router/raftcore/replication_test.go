package raftcore

import (
	"strings"
	"testing"
)

func TestCommitTakesFourMessagesAndOneSyncPerDisk(t *testing.T) {
	w := newWorld(t)
	w.start(0, 1, 2)
	lead := w.leader()
	w.write(lead, "a") // the first commit of a tick is announced
	w.messages, w.syncs = 0, [Members]int{}
	if !w.write(lead, "b") || w.messages != 4 || w.syncs != [Members]int{1, 1, 1} {
		t.Errorf("the commit took %d messages and %v syncs", w.messages, w.syncs)
	}
	w.wantRows("a b", 0, 1, 2)

	w.hung[lead], w.syncs = true, [Members]int{}
	if w.write(lead, "c"); w.syncs[(lead+1)%Members] != 1 {
		t.Error("a follower's sync waits for the leader's")
	}
}

func TestLostAppendIsRepeated(t *testing.T) {
	w := newWorld(t)
	w.start(0, 1, 2)
	lead := w.leader()
	follower := (lead + 1) % Members
	w.write(lead, "a")
	w.partitioned[lead][follower] = true
	w.write(lead, "b")
	w.partitioned[lead][follower] = false
	w.wantRows("a b", follower)
}

func TestLogIsRetainedOnlyWhileAMemberNeedsIt(t *testing.T) {
	const steps = 8
	w := newWorld(t)
	w.start(0, 1, 2)
	lead := w.leader()
	down, snapshots := (lead+1)%Members, w.sent
	w.kill(down)
	for range steps {
		w.write(lead, strings.Repeat("x", w.cfg.LogBytes/2/steps))
		w.advance(1)
	}
	w.start(down)
	w.advance(5)
	for n, v := range w.disks {
		if len(v.rows) != steps || len(v.Log) > 1 || w.sent != snapshots {
			t.Errorf("member %d has %d rows and %d entries after %d snapshots", n, len(v.rows), len(v.Log), w.sent-snapshots)
		}
	}
}

func TestLogOfUnstoredLargeStepsIsCutOnlyAtItsLimit(t *testing.T) {
	w := newGroup(t)
	lead, step := w.leader(), strings.Repeat("x", w.cfg.LogBytes/3)
	countEntriesAfter := func(step string) int {
		w.write(lead, step)
		w.advance(5)
		return len(w.disks[lead].Log)
	}
	one, two := countEntriesAfter(step), countEntriesAfter(step)
	if three := countEntriesAfter(step); two <= one || three >= two {
		t.Errorf("the log has %d, %d and %d entries after steps of a third of its limit", one, two, three)
	}
}

func TestLogOfLargeStepsIsCutWhereTheRowsAreStored(t *testing.T) {
	w := newGroup(t)
	lead, step := w.leader(), strings.Repeat("x", w.cfg.LogBytes/4)
	w.write(lead, step)
	w.stored = w.disks[lead].At.Index
	w.write(lead, step)
	w.advance(10)
	for n, v := range w.disks {
		if first := v.Log[0].GetIndex(); first != w.stored {
			t.Errorf("the log of member %d begins at %d, want %d", n, first, w.stored)
		}
	}
}
