package campaign

import (
	"math/bits"
	"math/rand/v2"

	"github.com/distributedstorage/ds/internal/coord/status"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/placement"
)

// Replicas move in two ways. A resize moves hundreds of partitions, few of which have keys, and takes as
// long as ten other runs. So resizes are rare, and more runs shift single replicas of the plan's keys.
const (
	resizesOneIn = 64
	shiftsOneIn  = 2
)

// drawMoves chooses, in some runs, the steps after which replicas move.
func (p *Plan) drawMoves() {
	switch rng := p.stream(0x3e512e); {
	case p.Servers < 2:
	case rng.IntN(resizesOneIn) == 0:
		for i := 0; i < len(p.List); i += 1 + rng.IntN(min(60, len(p.List))) {
			p.List[i].Wish = p.drawResize(rng)
		}
	case rng.IntN(shiftsOneIn) == 0:
		for i := range p.List {
			p.List[i].Shifts = p.List[i].Category != finalScenario && rng.IntN(6) == 0
		}
	}
}

func (p *Plan) drawResize(rng *rand.Rand) *status.Resize {
	w := &status.Resize{Do: status.ResizeBegin, Servers: uint8(p.Servers), Without: rng.Uint64N(1 << p.Servers)}
	if rng.IntN(8) == 0 {
		w.Do = status.ResizeStop
	}
	left := bits.OnesCount64((1<<p.Servers - 1) &^ w.Without)
	if w.Duplication = uint8(p.Duplication); rng.IntN(2) == 0 {
		w.Duplication = uint8(rng.IntN(max(1, min(left, placement.MaxCopies))))
	}
	return w
}

// moveReplicas starts the step's shift or resize, if it has one.
func (r *run) moveReplicas(s *Step) {
	switch {
	case s.Wish == nil && !s.Shifts, !r.w.Router.Up():
	case s.Shifts:
		r.corruptBeforeMove(s)
		r.shifted.Add(r.p.Keys[s.Key].partition())
		r.w.Router.Shift(r.p.Keys[s.Key].partition(), s.Server)
	default:
		r.corruptBeforeMove(s)
		r.tag++
		r.abandoned[r.tag], r.resized = true, true // no client waits for the reply
		r.w.Router.Wish(r.tag, *s.Wish)
	}
}

// checkPlacement checks that the replicas match the latest target layout.
func (r *run) checkPlacement() {
	l := r.w.Router.Layout()
	if l.Version.IsZero() {
		return
	}
	if r.cover(stateMoved); l.Status == placement.Stopped || !r.resized {
		return
	}
	r.cover(stateResized)
	for p := range kv.Partition(kv.Partitions) {
		holders := r.w.Holders(p)
		for _, n := range holders {
			if l.Target.Servers>>n&1 == 0 {
				r.failf("CONV", "", "partition %d still has a copy on server %d, and is to have them on %b", p, n, l.Target.Servers)
			}
		}
		if len(holders) != l.Target.Copies {
			r.failf("CONV", "", "partition %d has copies on %v, and is to have %d", p, holders, l.Target.Copies)
		}
	}
}
