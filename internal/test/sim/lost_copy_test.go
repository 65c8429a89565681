package sim

import (
	"testing"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/placement"
	"github.com/distributedstorage/ds/internal/kv/wire"
	"github.com/distributedstorage/ds/internal/test/require"
)

// A key's only replica acknowledges a write, and is wiped while the reply waits for the end of a router
// pause. The next read finds nothing, which must not count as a violation of monotonic reads.
func TestOnlyReplicaIsWipedBeforeTheReply(t *testing.T) {
	s := newHarness(t, func(c *step.Config) { c.Geometry = placement.New(1, 0, 4) })
	server := s.Servers[0]
	send := func(cmd *command.Command, value []byte) uint64 {
		return s.submit(step.Input{Op: step.OpCommand, Cmd: cmd, Key: []byte("k"), Args: command.Args{Value: value}})
	}
	write := send(command.Set, []byte("v"))
	server.ReceiveSome(100)
	server.Sync()
	s.PauseRouter(2 * s.Config.AwayMillis)
	server.DeliverSome(100)
	if answer, answered := s.answers[write]; answered {
		t.Fatalf("the write is answered with %s while the router may have been replaced", answer)
	}
	server.Kill()
	server.Wipe()
	require.NoError(t, server.Start())
	s.Pass(200)
	read := send(command.Get, nil)
	if s.Pass(200); s.answers[write] != "OK" || s.answers[read] != "nil" {
		t.Errorf("the write is answered with %q and the read with %q", s.answers[write], s.answers[read])
	}
}

// A sweep finds the records of a replica that was just dropped. A crash can still undo that change, and with
// it the FLUSHDB that made the replica expendable, so the records must stay until the journal is synced.
func TestDroppedReplicaStaysUntilTheLayoutIsSynced(t *testing.T) {
	s := newHarness(t, nil)
	key := []byte("k")
	p := kv.HashKey(0, key).Partition()
	leaving := s.Servers[s.Holders(p)[1]]
	s.want("OK", "set k v")
	s.Pass(200)
	s.Router.HoldSync = true
	if !s.Router.Move(placement.Change{Partition: p, Server: leaving.Number(), Leaves: true}) {
		t.Fatal("the move was refused")
	}
	s.Settle()
	s.Router.HoldSync = false
	s.Router.Sync() // the replica's dirty flag
	s.Router.HoldSync = true
	if s.Settle(); len(s.Holders(p)) != 1 {
		t.Fatalf("the partition is on servers %v", s.Holders(p))
	}
	stored := func() bool {
		head, _ := leaving.Store().Head(0, key)
		return head.Exists()
	}
	if s.Pass(500); !stored() {
		t.Fatal("the replica was deleted before the journal had synced the layout")
	}
	s.Router.HoldSync = false
	if s.Pass(500); stored() {
		t.Error("the dropped replica was not deleted")
	}
}

// A server loses power while it is refilled. Its other partitions are intact, and may be the only ones to
// know that a key was deleted, so they must stay authoritative.
func TestPowerLossDuringARefillIsNoRollback(t *testing.T) {
	s := newHarness(t, nil)
	s.want("OK", "set k v")
	s.Pass(200)
	p := kv.HashKey(0, []byte("k")).Partition()
	joining := s.Servers[3-s.Holders(p)[0]-s.Holders(p)[1]]
	filled := false
	s.OnEvent = func(e step.Event) {
		filled = filled || e.Kind == step.EventFilled
		if e.Kind == step.EventServerRolledBack {
			t.Error("the server counts as rolled back")
		}
	}
	s.Router.Move(placement.Change{Partition: p, Server: joining.Number()})
	s.Settle()
	joining.HoldSync = true
	if s.Pass(200); !filled || !joining.Unsynced() {
		t.Fatal("the server has no unsynced page")
	}
	joining.Kill()
	joining.HoldSync = false
	must(joining.Start())
	if s.Pass(2000); !joining.DurableHead(0, []byte("k")).Exists() {
		t.Error("the lost page was not sent again")
	}
}

// A full server refuses a write at once, before its earlier work is synced. If a power loss then takes that
// work, the server is not rolled back: a stale replica would otherwise revive the keys that it has deleted.
func TestRefusedWriteConfirmsNothing(t *testing.T) {
	s := newHarness(t, nil)
	server := s.Servers[s.Holders(kv.HashKey(0, []byte("k")).Partition())[0]]
	s.OnEvent = func(ev step.Event) {
		if ev.Kind == step.EventServerRolledBack {
			t.Error("the server counts as rolled back")
		}
	}
	server.HoldSync = true
	_, err := server.Store().Advance(server.Store().LSN() + 1)
	must(err)
	server.Disk.Capacity = wire.CapacityLow
	s.send(false, "set k v")
	s.Settle()
	server.Kill()
	server.Release()
	must(server.Start())
	s.Pass(1000)
}
