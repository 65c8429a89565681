package coord

import (
	"slices"
	"testing"

	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/placement"
	"github.com/distributedstorage/ds/internal/kv/wire"
)

// moved is a rig in which server 2 has a copy of partition 0 too.
func moved(t *testing.T) *rig {
	r := newRig(t, wire.DurabilityAlways)
	r.e.Reset()
	if !r.core.Move(r.now, placement.Change{Partition: 0, Server: 2}, &r.e) || r.core.Places().Copy(0, 2) < 0 {
		t.Fatal("the copy has not joined")
	}
	return r
}

func TestPlacesOutliveTheRouter(t *testing.T) {
	r := moved(t)
	next := New(r.core.base.Config)
	for _, op := range r.e.Journal {
		key, value := r.e.JournalBytes[op.Key.From:op.Key.To], r.e.JournalBytes[op.Value.From:op.Value.To]
		if err := next.Restore(key, value); err != nil {
			t.Error(err)
		}
	}
	if *next.Places() != *r.core.Places() || next.peers.DirtyCopies(0) != 1<<2 {
		t.Errorf("partition 0 is at %+v, marked are %b", next.Places()[0], next.peers.DirtyCopies(0))
	}
	for _, row := range [][]byte{{}, {0, 0, 1, 2, 0, 0}, {1, placement.MaxServers, 0, 0, 0, 0}, {3, 1, 1, 0, 0, 0}, {1 << placement.MaxCopies, 0, 0, 0, 0, 0}} {
		if next.Restore([]byte{'c', 0, 0}, row) == nil {
			t.Errorf("row %v is taken", row)
		}
	}
}

// TestOlderServersKeepTheirPlace: a server whose release knows only the places of a new store is told so,
// if it has got others.
func TestOlderServersKeepTheirPlace(t *testing.T) {
	r := moved(t)
	for server, refused := range []bool{2: true} {
		hello := wire.Append(nil, &wire.Frame{Type: wire.Hello, Seq: 1, Session: &wire.Session{
			Protocol: wire.OldestProtocol, Lanes: 1, Number: placement.Server(server), Store: kv.ID{9, byte(server)},
		}})
		r.step(step.Input{Kind: step.InHello, Link: step.LinkID(10 + server), Bytes: hello})
		if got := slices.ContainsFunc(r.e.Events, func(e step.Event) bool {
			return e.Kind == step.EventServerRefused && e.N == int64(wire.WrongProtocol)
		}); got != refused {
			t.Errorf("server %d is refused: %v", server, got)
		}
	}
}
