package server

import (
	"bytes"
	"testing"

	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/wire"
	"github.com/distributedstorage/ds/internal/server/replica"
	"github.com/distributedstorage/ds/internal/server/store/memstore"
)

// hanging is a store whose disk does not give one of the values until it is opened.
type hanging struct {
	*memstore.Store
	began, open chan struct{}
}

func newHanging() *hanging {
	return &hanging{Store: memstore.New(), began: make(chan struct{}, 1000), open: make(chan struct{})}
}

func (h *hanging) ReadNow(db kv.DB, key, dst []byte, from *replica.Fetch) (kv.Head, []byte, replica.LSN, wire.Status) {
	if _, found, _ := from.Get(1); !found && bytes.Equal(key, held[0]) {
		from.Want(1, func() ([]byte, error) {
			h.began <- struct{}{}
			<-h.open
			return nil, nil
		})
		return kv.Head{}, dst, 0, replica.StatusLater
	}
	return h.Read(db, key, dst)
}

// stuck is a session that waits for more values from a disk that hangs than are read at a time.
func stuck(t *testing.T) (*router, *Server, *hanging, *peer) {
	r, h := newRouter(t), newHanging()
	s := r.start(h)
	p := r.session()
	p.send(set(1, held[0], "distant"))
	p.answer(wire.ApplyReply, 1)
	p.send(set(2, held[1], "near"))
	p.answer(wire.ApplyReply, 2)
	for ticket := range uint64(3 * fetchers) {
		p.send(get(100+ticket, held[0]))
	}
	for range fetchers {
		<-h.began
	}
	return r, s, h, p
}

// TestNobodyElseWaitsForTheDisk: while it hangs, everything that does not need it goes on.
func TestNobodyElseWaitsForTheDisk(t *testing.T) {
	_, _, h, p := stuck(t)
	for ticket := uint64(3); ticket < 20; ticket += 3 {
		p.send(get(ticket, held[1]), wire.Frame{Type: wire.Heartbeat, RequestID: ticket + 1}, set(ticket+2, held[1], "near"))
		if f := p.answer(wire.ReadReply, ticket); string(f.Value) != "near" {
			t.Fatalf("read %q", f.Value)
		}
		p.answer(wire.HeartbeatReply, ticket+1)
		p.answer(wire.ApplyReply, ticket+2)
	}
	close(h.open)
	seen := map[uint64]bool{}
	for range 3 * fetchers {
		f := p.next()
		if seen[f.RequestID] || f.Type != wire.ReadReply || string(f.Value) != "distant" {
			t.Fatalf("a frame of type %d with ticket %d and %q", f.Type, f.RequestID, f.Value)
		}
		seen[f.RequestID] = true
	}
}

// TestSessionsEndWhileTheDiskHangs: neither the next session nor the end of the server waits for it.
func TestSessionsEndWhileTheDiskHangs(t *testing.T) {
	r, s, h, p := stuck(t)
	p.conn.Close()
	p = r.session()
	p.send(get(1, held[1]))
	if f := p.answer(wire.ReadReply, 1); string(f.Value) != "near" {
		t.Errorf("read %q", f.Value)
	}
	p.conn.Close()
	s.TurnOff()
	close(h.open)
}
