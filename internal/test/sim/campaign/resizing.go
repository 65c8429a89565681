package campaign

import (
	"math/bits"
	"math/rand/v2"

	"github.com/distributedstorage/ds/internal/coord/status"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/placement"
)

// Places change in two ways. An operator's wish moves hundreds of partitions, of which a few have keys: that
// takes as long as ten other histories. So it is rare, and more often single copies of the keys move.
const (
	wishesOneIn = 64
	shiftsOneIn = 2
)

// drawMoves decides after which steps places change, in some histories.
func (p *Plan) drawMoves() {
	switch rng := p.stream(0x3e512e); {
	case p.Servers < 2:
	case rng.IntN(wishesOneIn) == 0:
		for i := 0; i < len(p.List); i += 1 + rng.IntN(min(60, len(p.List))) {
			p.List[i].Wish = p.drawWish(rng)
		}
	case rng.IntN(shiftsOneIn) == 0:
		for i := range p.List {
			p.List[i].Shifts = p.List[i].Category != encore && rng.IntN(6) == 0
		}
	}
}

func (p *Plan) drawWish(rng *rand.Rand) *status.Resize {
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

// move changes places after a step, if that was drawn.
func (r *run) move(s *Step) {
	switch {
	case s.Wish == nil && !s.Shifts, !r.w.Router.Up():
	case s.Shifts:
		r.rotBeforeMove(s)
		r.shifted.Add(r.p.Keys[s.Key].part())
		r.w.Router.Shift(r.p.Keys[s.Key].part(), s.Server)
	default:
		r.rotBeforeMove(s)
		r.tag++
		r.gone[r.tag], r.wished = true, true // nobody waits for the answer
		r.w.Router.Wish(r.tag, *s.Wish)
	}
}

// spread demands that the copies are where the latest wish wants them.
func (r *run) spread() {
	l := r.w.Router.Layout()
	if l.Version.IsZero() {
		return
	}
	if r.saw(stateMoved); l.Status == placement.Stopped || !r.wished {
		return
	}
	r.saw(stateResized)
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
