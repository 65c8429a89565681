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

// Generation of plans: the random steps and client calls of a seed.

// category is a kind of step.
type category uint8

const (
	traffic     category = iota // client calls
	microStep                   // a single low-level event
	settle                      // deliver and sync everything that no fault holds back
	passTime                    // virtual time passes
	server                      // a server fault or restart
	router                      // a router fault or restart
	network                     // a fault of a server's link
	clocks                      // a clock fault
	clientFault                 // a client fault
	sweep                       // an anti-entropy sweep
	categories

	randomScenario // a random scenario (scenarios.go), drawn separately
	finalScenario  // a scenario at the end of a run, chosen round-robin
)

var categoryNames = [...]string{"traffic", "micro-step", "settle", "pass", "server", "router", "network", "clocks", "client", "sweep", categories: "", randomScenario: "scenario", finalScenario: "final scenario"}

// categoryWeights are the default weights, roughly in percent. Each seed scales them.
var categoryWeights = [categories]int{
	traffic: 42, microStep: 13, settle: 7, passTime: 12, server: 12, router: 7, network: 8, clocks: 2, clientFault: 4, sweep: 2,
}

// Step is one action of a plan. It contains all of its random choices, so its effect depends only on its
// fields and on the state of the world.
type Step struct {
	Category category
	Which    uint32 // selects the fault within the category
	Server   int
	Key      int
	Amount   int // 1 … 4
	Millis   int64
	Roll     uint32 // random bits for the fault's other choices
	Settle   bool   // traffic: let the world settle after each call
	Batched  bool   // traffic: the calls reach the router in one step
	Calls    []oracle.Call
	Shifts   bool           // afterwards, move one replica of the key
	Reboots  bool           // afterwards, reboot the host of the server
	Resize   *status.Resize // afterwards, request this resize
}

// Plan is the parameters and steps that a seed generates.
type Plan struct {
	*Params
	List     []Step
	Excluded Exclusions
}

// Draw generates the plan for a seed.
func Draw(seed uint64) *Plan {
	rng := rand.New(rand.NewPCG(seed, 0x5eed))
	p := &Plan{Params: drawParams(seed, rng)}
	if seed%raftOneIn == 0 {
		p.adaptToRaft()
	}
	d := stepGenerator{p: p, rng: rng, heads: p.stream(0x4ead), locks: p.stream(0x10c), written: map[int]string{}}
	for range p.Steps {
		p.List = append(p.List, d.drawStep())
	}
	p.addRareFaults()
	p.drawScenarios()
	p.drawHosts()
	p.drawMoves()
	return p
}

// stepGenerator generates the steps of a plan.
type stepGenerator struct {
	p     *Plan
	rng   *rand.Rand
	calls int
	heads *rand.Rand // decides which reads request only metadata

	locks   *rand.Rand     // decides which deletes are conditional, as in a lock release
	written map[int]string // last value generated, by key
}

func (d *stepGenerator) drawStep() Step {
	rng := d.rng
	s := Step{
		Category: d.drawCategory(), Which: rng.Uint32(), Server: rng.IntN(d.p.Servers), Key: rng.IntN(len(d.p.Keys)),
		Amount: 1 + rng.IntN(4), Roll: rng.Uint32(), Settle: rng.IntN(3) == 0,
	}
	s.Settle = s.Settle && (!d.p.RaftGroup || rng.IntN(4) == 0) // most races among three routers need pending calls
	switch s.Category {
	case traffic:
		d.drawTraffic(&s)
	case passTime:
		s.Millis = pick[int64](rng, 20, 60, 200, 200, 600, 2500)
	default:
		s.Millis = pick[int64](rng, 50, 400, 1500, 6000)
	}
	return s
}

func (d *stepGenerator) drawCategory() category {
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

// drawTraffic generates a few calls or, rarely, a batch or a long pipeline on one key.
func (d *stepGenerator) drawTraffic(s *Step) {
	if d.rng.IntN(25) == 0 {
		s.Settle = false
		client, key := d.rng.IntN(d.p.Clients), s.Key
		for range 4 + d.rng.IntN(pick(d.rng, 10, 10, 60)) {
			s.Calls = append(s.Calls, d.drawCall(client, key))
		}
		return
	}
	if d.rng.IntN(25) == 0 {
		d.drawBatch(s)
		return
	}
	for range 1 + d.rng.IntN(3) {
		s.Calls = append(s.Calls, d.drawCall(d.rng.IntN(d.p.Clients), d.rng.IntN(len(d.p.Keys))))
	}
}

func (d *stepGenerator) drawCall(client, key int) oracle.Call {
	k := &d.p.Keys[key]
	d.calls++
	c := oracle.Call{Client: client, Key: key, In: step.Input{DB: k.DB, Key: k.Name}}
	switch n := d.rng.IntN(100); {
	case n < 2:
		c = *d.p.flushCall(k.DB)
	case n < 6:
		d.drawList(k, &c.In)
	case n < 36:
		c.In.Cmd = drawReadCommand(d.heads)
	case n < 43:
		c.In.Cmd = command.Del
		if last := d.written[key]; last != "" && d.locks.IntN(3) == 0 {
			c.In.Cmd, c.Match = command.DelIfEQ, last
		}
	default:
		if d.drawWrite(k.Class, &c.In); c.In.Cmd == command.Set && k.Class != counter {
			d.written[key] = string(c.In.Value)
		}
	}
	return c
}

// flushCall returns a FLUSHDB call. Flushes have their own client, because a session starts one only when
// it has nothing pending, and starts nothing else until it completes.
func (p *Plan) flushCall(db kv.DB) *oracle.Call {
	return &oracle.Call{Client: p.Clients, Key: oracle.AllKeys, In: step.Input{Op: step.OpFlush, DB: db}}
}

func (d *stepGenerator) drawWrite(c keyClass, in *step.Input) {
	n := d.rng.IntN(100)
	in.Cmd, in.Value = command.Set, d.drawValue()
	switch {
	case c == counter && n < 75:
		in.Cmd, in.Value, in.N = command.IncrBy, nil, int64(1+d.rng.IntN(3))
	case c == counter:
		in.Value = strconv.AppendInt(nil, int64(d.calls)*1000, 10)
	case c == expiring && n < 25:
		in.Cmd, in.Value, in.Flags = command.PExpire, nil, command.PX
		in.N = pick[int64](d.rng, 30, 300, 3000)
	case c == expiring && n < 80:
		in.Flags, in.N = command.PX, pick[int64](d.rng, 30, 300, 3000)
		if n%2 == 0 { // an absolute expiry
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
		in.Cmd = d.p.appendCommand()
	case n < 92 && c == register:
		in.Cmd, in.Value, in.N = command.IncrBy, nil, 1
	case c == register:
		in.Cmd, in.Value = command.GetDel, nil
	}
	if c == register && in.Cmd == command.Set && d.rng.IntN(40) == 0 {
		in.Flags, in.N = in.Flags|command.PXAT, pastExpiry // already expired, so a tombstone is stored
	}
}

// drawValue returns a value that is unique in the run, because it starts with the call's number.
func (d *stepGenerator) drawValue() []byte {
	size := min(pick(d.rng, d.p.ValueBytes...), int(d.p.Config.MaxValue)-20)
	v := fmt.Appendf(make([]byte, 0, max(size, 20)), "v%d.", d.calls)
	for len(v) < size {
		v = append(v, padding[:min(len(padding), size-len(v))]...)
	}
	return v
}

var padding = strings.Repeat("~", 64<<10)

// pipelineValue returns the value for call i of a fault step.
func pipelineValue(s *Step, i int) []byte { return fmt.Appendf(nil, "p%d-%d.", s.Roll, i) }
