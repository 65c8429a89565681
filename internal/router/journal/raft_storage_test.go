package journal

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	pb "go.etcd.io/raft/v3/raftpb"

	routers "github.com/distributedstorage/ds/internal/router/raftcore"
	"github.com/distributedstorage/ds/internal/test/require"
)

// raftGroup is three raft members without cores, each with its own disk. Messages have no delay.
type raftGroup struct {
	t         *testing.T
	disks     [routers.Members]*vfs.MemFS
	rows      [routers.Members]*Journal
	members   [routers.Members]*routers.Member // nil: down
	inbox     [routers.Members][]envelope
	leads     [routers.Members]uint64
	synced    uint64
	random    uint64
	snapshots int
}

// envelope is an input in transit, with the snapshot rows that belong to it.
type envelope struct {
	in   routers.Input
	rows *pebble.Iterator
}

func newRaftGroup(t *testing.T) *raftGroup {
	x := &raftGroup{t: t, random: 1}
	for n := range x.disks {
		x.disks[n] = vfs.NewCrashableMem()
	}
	t.Cleanup(func() {
		for n := range x.members {
			x.kill(n)
		}
	})
	return x
}

func (x *raftGroup) start(n int) {
	x.random += 2
	x.rows[n] = openWith(x.t, Options{FS: x.disks[n], Group: true})
	stored, err := x.rows[n].Join(n, x.random)
	require.NoError(x.t, err)
	x.members[n] = routers.New(routers.Config{LogBytes: 8000, CacheBytes: 1}, stored)
	for o, other := range x.members {
		if o != n && other != nil {
			x.inbox[o] = append(x.inbox[o], envelope{in: routers.Input{Kind: routers.InHello, From: n, Hello: x.members[n].Hello()}})
			x.inbox[n] = append(x.inbox[n], envelope{in: routers.Input{Kind: routers.InHello, From: o, Hello: other.Hello()}})
		}
	}
}

// kill stops a router as a power loss would.
func (x *raftGroup) kill(n int) {
	if x.members[n] == nil {
		return
	}
	x.drop(n, func(envelope) bool { return true })
	after := x.disks[n].CrashClone(vfs.CrashCloneCfg{})
	require.NoError(x.t, x.rows[n].Close())
	x.disks[n], x.members[n], x.leads[n] = after, nil, 0
	for o := range x.members {
		x.drop(o, func(p envelope) bool { return p.in.From == n })
		x.inbox[o] = append(x.inbox[o], envelope{in: routers.Input{Kind: routers.InDown, From: n}})
	}
}

func (x *raftGroup) drop(n int, which func(envelope) bool) {
	x.inbox[n] = slices.DeleteFunc(x.inbox[n], func(p envelope) bool {
		if which(p) && p.rows != nil {
			require.NoError(x.t, p.rows.Close())
		}
		return which(p)
	})
}

func (x *raftGroup) step(n int, p envelope) {
	if p.rows != nil {
		x.stage(n, &p)
	}
	for inputs := []routers.Input{p.in}; x.members[n] != nil && len(inputs) > 0; {
		var e routers.Effects
		x.members[n].Step(inputs, &e)
		inputs = x.applyEffects(n, &e)
	}
}

// stage puts the rows of a snapshot on the receiver's disk.
func (x *raftGroup) stage(n int, p *envelope) {
	x.snapshots++
	p.in.N = uint64(x.snapshots)
	valid, at := p.rows.First(), routers.PositionOf(p.in.Message.GetSnapshot())
	require.NoError(x.t, x.rows[n].StageSnapshot(p.in.N, &at, func() (key, value []byte, err error) {
		if !valid {
			return nil, nil, p.rows.Error()
		}
		key, value = slices.Clone(p.rows.Key()), slices.Clone(p.rows.Value())
		valid = p.rows.Next()
		return key, value, nil
	}))
	require.NoError(x.t, p.rows.Close())
}

// applyEffects executes the effects, and returns the resulting inputs.
func (x *raftGroup) applyEffects(n int, e *routers.Effects) []routers.Input {
	j := x.rows[n]
	if e.Lost {
		x.leads[n] = 0
	}
	x.send(n, e.Messages)
	if e.Leads != 0 {
		require.NoError(x.t, j.RecordLeadership(e.Leads))
		x.leads[n] = e.Leads
	}
	x.synced = max(x.synced, e.Synced)
	if e.Write == nil {
		return nil
	}
	require.NoError(x.t, j.Write(e.Write))
	x.send(n, e.Write.Snapshots)
	return []routers.Input{{Kind: routers.InWritten}}
}

func (x *raftGroup) send(n int, messages []*pb.Message) {
	for _, msg := range messages {
		to := routers.ID(msg.GetTo()).Number()
		if x.members[to] == nil {
			continue
		}
		entries, found, err := x.rows[n].LoadEntries(msg.GetEntries())
		if require.NoError(x.t, err); !found {
			x.t.Fatalf("member %d lacks entries after %d", n, msg.GetIndex())
		}
		msg.Entries = entries
		p := envelope{in: routers.Input{Kind: routers.InMessage, From: n, Message: msg}}
		if msg.GetType() == pb.MsgSnap {
			p.rows, err = x.rows[n].OpenSnapshot()
			require.NoError(x.t, err)
		}
		x.inbox[to] = append(x.inbox[to], p)
	}
}

// leader advances time until a leader is elected, and returns its number.
func (x *raftGroup) leader() int {
	x.t.Helper()
	for range 100 {
		for n := range x.members {
			x.step(n, envelope{in: routers.Input{Kind: routers.InTick}})
		}
		for moved := true; moved; {
			moved = false
			for n := range x.members {
				for len(x.inbox[n]) > 0 {
					p := x.inbox[n][0]
					x.inbox[n], moved = x.inbox[n][1:], true
					x.step(n, p)
				}
			}
		}
		if n := slices.IndexFunc(x.leads[:], func(epoch uint64) bool { return epoch != 0 }); n >= 0 {
			return n
		}
	}
	x.t.Fatal("no leader was elected")
	return -1
}

// write sets a row, and requires that it is committed.
func (x *raftGroup) write(key, value string) {
	x.t.Helper()
	lead := x.leader()
	batch := x.rows[lead].db.NewBatch()
	require.NoError(x.t, batch.Set(append([]byte{corePrefix}, key...), []byte(value), nil))
	x.random++
	x.step(lead, envelope{in: routers.Input{Kind: routers.InPropose, Epoch: x.leads[lead], N: x.random, Step: routers.SplitStep(batch.Repr(), 40)}})
	require.NoError(x.t, batch.Close())
	for range 3 {
		x.leader()
	}
	if x.synced != x.random {
		x.t.Fatalf("%s is not synced", key)
	}
}

// checkReplicas checks that all members have count rows and the same cluster ID.
func (x *raftGroup) checkReplicas(count int) {
	x.t.Helper()
	for n, j := range x.rows {
		got := 0
		require.NoError(x.t, j.Load(func(key, value []byte) error {
			if got++; string(value) != "value of "+string(key) {
				return errors.New("another value")
			}
			return nil
		}))
		if got != count || j.Identity().Cluster != x.rows[0].Identity().Cluster {
			x.t.Errorf("member %d has %d rows of cluster %v", n, got, j.Identity().Cluster)
		}
	}
}

// Three volumes form one store, which survives a power loss of one or all members, and the loss of one
// volume.
func TestGroupOnDisk(t *testing.T) {
	x := newRaftGroup(t)
	for n := range x.members {
		x.start(n)
	}
	rows := 0
	write := func(n int) {
		for range n {
			key := fmt.Sprintf("row %d", rows)
			x.write(key, "value of "+key)
			rows++
		}
	}
	write(5)
	x.checkReplicas(rows)

	lead := x.leader()
	x.kill(lead)
	write(2) // replicated later from the log on disk
	x.start(lead)
	write(1)
	x.checkReplicas(rows)

	lead = x.leader()
	x.kill(lead)
	write(40) // more than the log retains
	x.start(lead)
	write(1)
	x.checkReplicas(rows)

	for n := range x.members {
		x.kill(n)
	}
	for n := range x.members {
		x.start(n)
	}
	write(1)
	x.checkReplicas(rows)

	copies, lost := x.snapshots, (x.leader()+1)%routers.Members
	x.kill(lost)
	x.disks[lost] = vfs.NewCrashableMem()
	x.start(lost)
	write(3)
	x.checkReplicas(rows)
	if x.snapshots == copies {
		t.Error("an empty volume was sent no rows")
	}
}

// The last leader can return to single-router mode without losing a write.
func TestLeaveGroup(t *testing.T) {
	x := newRaftGroup(t)
	for n := range x.members {
		x.start(n)
	}
	x.write("a", "value of a")
	x.kill(x.leader())
	x.write("b", "value of b")
	last := x.leader()
	follower := slices.IndexFunc(x.members[:], func(m *routers.Member) bool { return m != nil && m != x.members[last] })
	epoch := x.leads[last]
	for n := range x.members {
		x.kill(n)
	}
	open := func(n int, o Options) (*Journal, error) {
		o.FS, o.Geometry = x.disks[n], testGeometry
		return Open("j", o)
	}
	_, err := open(last, Options{})
	require.ErrorContains(t, err, "--routers", "--alone")
	_, err = open(follower, Options{Alone: true})
	require.ErrorContains(t, err, "another router was the leader")
	for _, o := range []Options{{Alone: true}, {}} {
		j, err := open(last, o)
		require.NoError(x.t, err)
		rows := 0
		require.NoError(x.t, j.Load(func(_, _ []byte) error { rows++; return nil }))
		if next, err := j.NextEpoch(); rows != 2 || next <= epoch || err != nil {
			t.Errorf("there are %d rows, and epoch %d follows %d, %v", rows, next, epoch, err)
		}
		closeNow(t, j)
	}
	j, err := open(follower, Options{Alone: true, Adopt: true})
	require.NoError(x.t, err)
	closeNow(t, j)
}

func TestMemberHasItsOwnVolume(t *testing.T) {
	fs := vfs.NewMem()
	j := openMem(t, fs)
	first, err := j.Join(1, 77)
	if err != nil || first.Starts != 1 {
		t.Fatal(first, err)
	}
	again, err := j.Join(1, 78)
	if err != nil || again.ID != first.ID || again.Starts != 2 || again.Random != 78 {
		t.Error(again, err)
	}
	if _, err := j.Join(2, 79); err == nil {
		t.Error("the volume of router 1 is taken for that of router 2")
	}
	closeNow(t, j)
}

// Appends write no range deletions, and log compactions write ones that do not overlap. Pebble's memory use
// is quadratic in the number of overlapping ones.
func TestRangeDeletionsDoNotOverlap(t *testing.T) {
	j := openMem(t, vfs.NewMem())
	defer closeNow(t, j)
	const appends, perCut = 1000, 100
	for index := uint64(1); index <= appends; index++ {
		save := routers.Save{Entries: []*pb.Entry{{Index: &index}}, Cut: index / perCut * perCut}
		require.NoError(t, j.Write(&routers.Write{Save: save}))
	}
	require.NoError(t, j.db.Flush())
	levels, err := j.db.SSTables(pebble.WithProperties())
	require.NoError(t, err)
	var n uint64
	for _, table := range slices.Concat(levels...) {
		n += table.Properties.NumRangeDeletions
	}
	if n != appends/perCut {
		t.Errorf("%d range deletions for %d compactions", n, appends/perCut)
	}
}
