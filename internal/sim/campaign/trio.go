package campaign

import (
	"errors"
	"math/rand/v2"

	"github.com/distributedstorage/ds/internal/sim"
	"github.com/distributedstorage/ds/internal/sim/oracle"
)

// trioOneIn is how often a seed has three routers, of which one leads. What is judged there is less, and
// the same for all: each key is a register, whoever is asked, and in the end everything converges.
const trioOneIn = 3

// memberFaults happen to routers of a group, and to what is around them.
var memberFaults = []mishap{
	{"is cut off from the others, and leads on", []row{rowMembers}, 8, onTrio((*sim.Trio).Split)},
	{"stands still while another one leads", []row{rowMembers, rowPause}, 4, onTrio((*sim.Trio).Freeze)},
	{"all reach each other again", []row{rowMembers}, 5, always(func(r *run, _ *Step) { r.trio.Mend() })},
	{"does not reach a server", []row{rowMembers}, 2, onTrio((*sim.Trio).Part)},
	{"hears another one late", []row{rowMembers}, 4, onTrio((*sim.Trio).Deafen)},
	{"is killed, or starts", []row{rowMembers, rowPower}, 4, onTrio((*sim.Trio).Kill)},
	{"hands the lead over", []row{rowMembers}, 2, onTrio((*sim.Trio).HandOver)},
	{"is wiped", []row{rowMemberVolumes}, 4, onTrio((*sim.Trio).Wipe)},
	{"an older copy of its volume is restored", []row{rowMemberVolumes}, 3, onTrio((*sim.Trio).Restore)},
	{"starts on an empty volume, as does another one, by mistake", []row{rowMemberVolumes}, 1, onTrio((*sim.Trio).Unmount)},
	{"loses its power while it votes", []row{rowMembers, rowPower}, 1, onTrio((*sim.Trio).VoteTwice)},
	{"a server loses its power, or starts", []row{rowMembers, rowKill}, 3, onTrio((*sim.Trio).CutPower)},
}

func onTrio(fault func(*sim.Trio) bool) func(*run, *Step) bool {
	return func(r *run, _ *Step) bool { return fault(r.trio) }
}

// drawTrio makes the plan of a seed with three routers. Each step is a while in which anything happens, and
// then a fault.
func drawTrio(seed uint64) *Plan {
	rng := rand.New(rand.NewPCG(seed, 0x3))
	p := &Plan{Params: &Params{Seed: seed, Trio: true, Servers: 3, Duplication: 1}}
	for range 3 + rng.IntN(7) {
		p.List = append(p.List, Step{Category: member, Which: rng.Uint32(), Amount: 100 + rng.IntN(900), Roll: rng.Uint32()})
	}
	p.drawMoves()
	return p
}

// runTrio is Run for such a plan.
func runTrio(p *Plan, skip []bool, trace bool) *Outcome {
	r := &run{p: p, w: sim.New(1, 0), trace: trace} // a world until the real one stands
	r.out.Answers = map[string]int{}
	r.finish(func() {
		r.trio = sim.NewTrio(p.Seed, trace)
		r.w = r.trio.World
		for i := range p.List {
			if skip == nil || !skip[i] {
				r.trioStep(i, &p.List[i])
			}
		}
		r.notef("healing")
		if err := r.trio.Heal(); err != nil {
			r.failf("CONV", "", "%v", err)
		} else if err := r.trio.Judge(); err != nil {
			r.failf("FRESH", "", "%v", err)
			r.out.Failure.Unjudged = errors.Is(err, oracle.ErrTooHard)
		}
	})
	if r.trio != nil {
		r.countTrio()
	}
	return &r.out
}

func (r *run) trioStep(i int, s *Step) {
	r.notef("step %d: %s", i, categoryNames[s.Category])
	r.trio.Draw(uint64(s.Which), uint64(s.Roll))
	if s.Wish != nil {
		r.trio.Wish(*s.Wish)
	}
	for act := range s.Amount {
		if s.Shifts && act%100 == 0 {
			r.trio.Shift()
		}
		r.trio.Act()
	}
	r.inject(targetMember, memberFaults, s)
	r.flushTrace()
}

// countTrio notes what the history came to.
func (r *run) countTrio() {
	c := &r.trio.Counts
	r.out.Trio = true
	if !r.w.Version().IsZero() {
		r.saw(stateMoved)
	}
	r.out.Answers["answered"] = c.Answered
	for s, n := range map[state]int{stateTwoCores: c.Both, stateTakeover: c.Takeovers, stateMemberWiped: c.Wiped, stateMemberRefused: c.Refused} {
		r.out.Seen[s] = uint32(n)
	}
}
