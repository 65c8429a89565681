package server

import (
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/kv/wire"
	"github.com/distributedstorage/ds/internal/server/store/memstore"
	"github.com/distributedstorage/ds/internal/server/store/valuelog"
)

// While a sync runs, requests are processed, what is durable is answered, and all that waits shares
// the next sync.
func TestWorkGoesOnDuringASync(t *testing.T) {
	r := newRouter(t)
	d := newDisk()
	r.start(d)
	p := r.session()
	p.send(set(1, held[0], "old"))
	p.answer(wire.ApplyReply, 1)
	gate := d.hold()
	p.send(set(2, held[1], "two"))
	<-d.began
	before := d.count()
	for ticket := uint64(3); ticket < 23; ticket++ {
		p.send(set(ticket, held[1], "more"), get(100+ticket, held[0]))
		if f := p.answer(wire.ReadReply, 100+ticket); string(f.Value) != "old" {
			t.Fatalf("read %q", f.Value)
		}
	}
	gate <- struct{}{}
	p.answer(wire.ApplyReply, 2)
	<-d.began
	d.open()
	for ticket := uint64(3); ticket < 23; ticket++ {
		p.answer(wire.ApplyReply, ticket)
	}
	if n := d.count() - before; n != 1 {
		t.Errorf("%d syncs for what waited during one", n)
	}
}

func TestNothingToSyncNoSync(t *testing.T) {
	r := newRouter(t)
	d := newDisk()
	r.start(d)
	p := r.session()
	p.send(set(1, held[0], "old"))
	p.answer(wire.ApplyReply, 1)
	before := d.count()
	for ticket := uint64(2); ticket < 20; ticket++ {
		p.send(get(ticket, held[0]), wire.Frame{Type: wire.Heartbeat, RequestID: ticket})
		p.next()
		p.next()
	}
	if n := d.count() - before; n != 0 {
		t.Errorf("%d syncs without a write", n)
	}
}

// syncing is a server whose disk is busy with the sync of a write, until it is opened.
func syncing(t *testing.T) (*Server, *disk, *peer) {
	r, d := newRouter(t), newDisk()
	s := r.start(d)
	p := r.session()
	d.hold()
	p.send(set(1, held[0], "value"))
	<-d.began
	return s, d, p
}

// An orderly stop says goodbye, answers until the router hangs up, and leaves everything durable.
func TestTurnOffSaysGoodbyeAndAnswers(t *testing.T) {
	s, d, p := syncing(t)
	p.send(set(2, held[1], "value"), wire.Frame{Type: wire.Heartbeat, RequestID: 3})
	p.answer(wire.HeartbeatReply, 3)
	off := make(chan struct{})
	go func() {
		s.TurnOff()
		close(off)
	}()
	if f := p.next(); f.Type != wire.Goodbye {
		t.Errorf("a frame of type %d instead of goodbye", f.Type)
	}
	p.send(get(4, held[2]))
	p.answer(wire.ReadReply, 4)
	d.open()
	p.answer(wire.ApplyReply, 1)
	p.answer(wire.ApplyReply, 2)
	p.conn.Close()
	<-off
	after := d.Crash()
	if h, _ := after.Head(0, held[1]); !h.Exists() {
		t.Error("the second write is not durable")
	}
	if s.volumeOpen() || s.hasSession() || s.Healthy() == nil {
		t.Error("still says that it runs")
	}
}

// A server that is abandoned says nothing more, also if its disk says afterwards that all is durable.
func TestAbandonedSaysNothing(t *testing.T) {
	s, d, p := syncing(t)
	s.Abandon()
	d.open()
	s.TurnOff()
	if f, err := p.read(); err == nil {
		t.Errorf("it says a frame of type %d", f.Type)
	}
}

func TestTurnOffWithoutRouter(t *testing.T) {
	r := newRouter(t)
	r.listen.Close()
	s := r.start(memstore.New())
	await(t, "the first attempt", func() bool { return strings.Contains(s.Ready().Error(), "can't be reached") })
	s.TurnOff()
	s.TurnOff()
}

// The program's own volume, closed in order and opened again.
func TestVolumeOnDisk(t *testing.T) {
	r := newRouter(t)
	data := t.TempDir()
	cfg := Config{Routers: []string{r.listen.Addr().String()}, Number: 1, Data: data}
	for round := range uint64(2) {
		s := New(cfg)
		if err := s.Start(t.Context()); err != nil {
			t.Fatal(err)
		}
		p := r.session()
		if round == 1 {
			p.send(get(1, held[0]))
			if f := p.answer(wire.ReadReply, 1); string(f.Value) != "value" {
				t.Errorf("read %q, status %d", f.Value, f.Code)
			}
		}
		p.send(set(2+round, held[0], "value"))
		p.answer(wire.ApplyReply, 2+round)
		if round == 0 {
			if _, err := valuelog.Open(data, valuelog.Options{}); err == nil {
				t.Error("the volume is not locked")
			}
		}
		p.conn.Close()
		s.TurnOff()
	}
}
