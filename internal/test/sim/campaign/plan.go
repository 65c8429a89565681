package campaign

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/status"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/test/sim/oracle"
)

// category is a kind of step.
type category uint8

const (
	traffic   category = iota // clients ask
	crumb                     // one small thing happens and nothing else
	settle                    // everything that is not held back happens
	pass                      // time goes by
	server                    // a fault of a server, or its start
	router                    // a fault of the router, or its start
	network                   // a fault of a server's link
	clocks                    // a fault of clocks
	clientele                 // a fault of a client
	sweep                     // a comparison of all partitions
	categories

	story  // several things in a row, see stories.go: drawn apart from the others
	encore // a story in its turn, at the end of a run
)

var categoryNames = [...]string{"traffic", "crumb", "settle", "pass", "server", "router", "network", "clocks", "client", "sweep", categories: "", story: "story", encore: "encore"}

// categoryWeights are per cent, before a seed changes them.
var categoryWeights = [categories]int{
	traffic: 42, crumb: 13, settle: 7, pass: 12, server: 12, router: 7, network: 8, clocks: 2, clientele: 4, sweep: 2,
}

// Step is one thing that is to happen. It holds all that was drawn for it, so what it does depends
// only on this and on the state of the world.
type Step struct {
	Category category
	Which    uint32 // chooses the fault of the category
	Server   int
	Key      int
	Amount   int // 1 … 4
	Millis   int64
	Roll     uint32 // for whatever else the fault chooses
	Settle   bool   // traffic: everything happens after each call
	Together bool   // traffic: the calls reach the router in one step
	Calls    []oracle.Call
	Shifts   bool           // after it, a copy of the key moves
	Wish     *status.Resize // after it, an operator wishes for this
}

// Plan is what one seed draws.
type Plan struct {
	*Params
	List   []Step
	Silent Silence
}

// Draw makes the plan of a seed.
func Draw(seed uint64) *Plan {
	rng := rand.New(rand.NewPCG(seed, 0x5eed))
	p := &Plan{Params: drawParams(seed, rng)}
	if seed%trioOneIn == 0 {
		p.adaptToTrio()
	}
	d := drawer{p: p, rng: rng, heads: p.stream(0x4ead), locks: p.stream(0x10c), written: map[int]string{}}
	for range p.Steps {
		p.List = append(p.List, d.step())
	}
	if !p.Trio {
		p.drawStories()
	}
	p.drawMoves()
	return p
}

type drawer struct {
	p     *Plan
	rng   *rand.Rand
	calls int
	heads *rand.Rand // which reads ask for the head only

	locks   *rand.Rand     // which deletes name the value, as who releases a lock does
	written map[int]string // by key: the value that was drawn last
}

func (d *drawer) step() Step {
	rng := d.rng
	s := Step{
		Category: d.category(), Which: rng.Uint32(), Server: rng.IntN(d.p.Servers), Key: rng.IntN(len(d.p.Keys)),
		Amount: 1 + rng.IntN(4), Roll: rng.Uint32(), Settle: rng.IntN(3) == 0,
	}
	s.Settle = s.Settle && (!d.p.Trio || rng.IntN(4) == 0) // most races of three routers need calls under way
	switch s.Category {
	case traffic:
		d.traffic(&s)
	case pass:
		s.Millis = pick[int64](rng, 20, 60, 200, 200, 600, 2500)
	default:
		s.Millis = pick[int64](rng, 50, 400, 1500, 6000)
	}
	return s
}

func (d *drawer) category() category {
	total := 0
	for _, w := range d.p.Weights {
		total += w
	}
	n := d.rng.IntN(total)
	for c, w := range d.p.Weights {
		if n -= w; n < 0 {
			return category(c)
		}
	}
	panic("campaign: weights")
}

// traffic draws a few calls, or rarely a long pipeline of one client for one key.
func (d *drawer) traffic(s *Step) {
	if d.rng.IntN(25) == 0 {
		s.Settle = false
		client, key := d.rng.IntN(d.p.Clients), s.Key
		for range 4 + d.rng.IntN(pick(d.rng, 10, 10, 60)) {
			s.Calls = append(s.Calls, d.call(client, key))
		}
		return
	}
	if d.rng.IntN(25) == 0 {
		d.manyKeys(s)
		return
	}
	for range 1 + d.rng.IntN(3) {
		s.Calls = append(s.Calls, d.call(d.rng.IntN(d.p.Clients), d.rng.IntN(len(d.p.Keys))))
	}
}

func (d *drawer) call(client, key int) oracle.Call {
	k := &d.p.Keys[key]
	d.calls++
	c := oracle.Call{Client: client, Key: key, In: step.Input{DB: k.DB, Key: k.Name}}
	switch n := d.rng.IntN(100); {
	case n < 2:
		c = *d.p.flush(k.DB)
	case n < 6:
		d.list(k, &c.In)
	case n < 36:
		c.In.Cmd = readOp(d.heads)
	case n < 43:
		c.In.Cmd = command.Del
		if last := d.written[key]; last != "" && d.locks.IntN(3) == 0 {
			c.In.Cmd, c.Match = command.DelIfEQ, last
		}
	default:
		if d.change(k.Class, &c.In); c.In.Cmd == command.Set && k.Class != counter {
			d.written[key] = string(c.In.Value)
		}
	}
	return c
}

// flush is one that the flusher asks for, a client of its own: a session begins a flush when
// nothing of its client is pending, and nothing else until it is done.
func (p *Plan) flush(db kv.DB) *oracle.Call {
	return &oracle.Call{Client: p.Clients, Key: oracle.AllKeys, In: step.Input{Op: step.OpFlush, DB: db}}
}

func (d *drawer) change(c class, in *step.Input) {
	n := d.rng.IntN(100)
	in.Cmd, in.Value = command.Set, d.value()
	switch {
	case c == counter && n < 75:
		in.Cmd, in.Value, in.N = command.IncrBy, nil, int64(1+d.rng.IntN(3))
	case c == counter:
		in.Value = strconv.AppendInt(nil, int64(d.calls)*1000, 10)
	case c == fleeting && n < 25:
		in.Cmd, in.Value, in.Flags = command.PExpire, nil, command.PX
		in.N = pick[int64](d.rng, 30, 300, 3000)
	case c == fleeting && n < 80:
		in.Flags, in.N = command.PX, pick[int64](d.rng, 30, 300, 3000)
		if n%2 == 0 { // by the wall clock
			in.Flags = command.PXAT
		}
	case n < 45:
	case n < 55 && c == register:
		in.Flags = command.NX
	case n < 65 && c == register:
		in.Flags = command.XX
	case n < 75 && c == register:
		in.Flags = command.GetOld
	case n < 90 && c == register:
		in.Cmd = command.Append
	case n < 92 && c == register:
		in.Cmd, in.Value, in.N = command.IncrBy, nil, 1
	case c == register:
		in.Cmd, in.Value = command.GetDel, nil
	}
	if c == register && in.Cmd == command.Set && d.rng.IntN(40) == 0 {
		in.Flags, in.N = in.Flags|command.PXAT, drawnPast // over since 1970: what is stored is its absence
	}
}

// value is unique in the run: it begins with the number of its call.
func (d *drawer) value() []byte {
	size := min(pick(d.rng, d.p.ValueBytes...), int(d.p.Config.MaxValue)-20)
	v := fmt.Appendf(make([]byte, 0, max(size, 20)), "v%d.", d.calls)
	for len(v) < size {
		v = append(v, padding[:min(len(padding), size-len(v))]...)
	}
	return v
}

var padding = strings.Repeat("~", 64<<10)

// pipelined is the value of a call of a pipeline that is a step of its own.
func pipelined(s *Step, i int) []byte { return fmt.Appendf(nil, "p%d-%d.", s.Roll, i) }
