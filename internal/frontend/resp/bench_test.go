package resp

import (
	"bytes"
	"testing"

	"github.com/distributedstorage/ds/internal/command"

	"github.com/distributedstorage/ds/internal/coord/step"
)

// To run: go test -bench Session -benchmem ./internal/frontend/resp

// pipeline is a session whose requests get constant replies, so that only the session is measured.
type pipeline struct {
	s     *Session
	batch []step.Input
	value []byte
	reply step.Reply
}

func newPipeline() *pipeline {
	l := DefaultLimits()
	return &pipeline{s: New(1, &l, &testHost{counters: NewCounters(), slowerThan: 10_000}), value: bytes.Repeat([]byte{'v'}, 64)}
}

func (p *pipeline) turn(data []byte) int {
	p.batch = p.s.Feed(data, p.batch[:0])
	n := len(p.batch)
	p.answer()
	for p.s.Runnable() {
		p.batch = p.s.Resume(p.batch[:0])
		n += len(p.batch)
		p.answer()
	}
	return n
}

func (p *pipeline) answer() {
	for i := range p.batch {
		in := &p.batch[i]
		r := &p.reply
		*r = step.Reply{Conn: in.Conn, Tag: in.Tag}
		var body []byte
		switch in.Cmd {
		case command.Get:
			r.Code, body = command.Bulk, p.value
		case command.TTL, command.Incr:
			r.Code, r.N = command.Int, 7
		}
		p.s.Complete(r, body)
	}
	p.s.Sent()
}

// pieces are n pipelined commands, cut into two parts in the middle of a command.
func pieces(n int, words ...string) [][]byte {
	all := bytes.Repeat(command3(words...), n)
	cut := len(all)/2 + 3
	return [][]byte{all[:cut], all[cut:]}
}

var steady = map[string][]string{
	"Get":  {"GET", "key:000000012345"},
	"Set":  {"SET", "key:000000012345", "a value of about sixty-four bytes, which is what people like to"},
	"Incr": {"INCR", "key:000000012345"},
	"TTL":  {"TTL", "key:000000012345"},
}

func BenchmarkSession(b *testing.B) {
	for name, words := range steady {
		b.Run(name+"/Pipelined100", func(b *testing.B) {
			p, data := newPipeline(), pieces(100, words...)
			b.ReportAllocs()
			for i := 0; i < b.N; i += 100 {
				p.turn(data[0])
				p.turn(data[1])
			}
		})
	}
}

// A GET or SET allocates nothing once the session has warmed up, even if commands arrive in two
// pieces.
func TestSteadyStateAllocatesNothing(t *testing.T) {
	for name, words := range steady {
		p, data := newPipeline(), pieces(100, words...)
		turn := func() {
			if n := p.turn(data[0]) + p.turn(data[1]); n != 100 {
				t.Fatalf("%d requests of 100 commands", n)
			}
		}
		turn()
		if n := testing.AllocsPerRun(200, turn); n != 0 {
			t.Errorf("%s: %v allocations in 100 commands", name, n)
		}
	}
}

// Nor does it when the answers arrive in reverse order.
func TestOutOfOrderAllocatesNothing(t *testing.T) {
	p, data := newPipeline(), bytes.Repeat(command3(steady["Set"]...), 16)
	turn := func() {
		p.batch = p.s.Feed(data, p.batch[:0])
		for i := len(p.batch) - 1; i >= 0; i-- {
			p.reply = step.Reply{Tag: p.batch[i].Tag}
			p.s.Complete(&p.reply, nil)
		}
		if len(p.s.Out()) != 16*len("+OK\r\n") {
			t.Fatalf("answers %q", p.s.Out())
		}
		p.s.Sent()
	}
	turn()
	if n := testing.AllocsPerRun(200, turn); n != 0 {
		t.Errorf("%v allocations in 16 commands", n)
	}
}
