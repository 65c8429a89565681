package campaign

import (
	"math"

	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/placement"
	"github.com/distributedstorage/ds/internal/test/sim"
)

// proofs follows the comparisons of all partitions that one core began, and since when it said that
// all is equal. Times are of the clock that the core tells times of.
type proofs struct {
	began  map[int64]bool // a comparison did
	latest []int64        // beginning of one that a server took part in, by server
	last   int64          // told
}

func (r *run) proofsOf(life int) *proofs {
	p := r.proofs[life]
	if p == nil {
		p = &proofs{began: map[int64]bool{}, latest: make([]int64, len(r.w.Servers))}
		r.proofs[life] = p
	}
	return p
}

// compared sees that a server is asked to take part in a comparison.
func (r *run) compared(rt *sim.Router, n placement.Server) {
	p, now := r.proofsOf(rt.Life()), rt.Vitals().Expiry
	p.began[now], p.latest[n] = true, now
}

// oldest is the time up to which every server that has copies was compared.
func (r *run) oldest(p *proofs) int64 {
	at := int64(math.MaxInt64)
	for part := range kv.Partition(kv.Partitions) {
		for _, n := range r.w.Holders(part) {
			at = min(at, p.latest[n])
		}
	}
	return at
}

// proved demands of the time since when all is said to be equal that a comparison began then, that
// every server took part in that one or in a later one, and that it does not go back.
func (r *run) proved(at int64) {
	p := r.proofsOf(r.w.Router.Life())
	const what = "everything was proved equal at %d, is what is told, and "
	switch {
	case at == p.last:
	case at < p.last:
		r.failf("CONV", "", what+"before that it was at %d", at, p.last)
	case !p.began[at]:
		r.failf("CONV", "", what+"no comparison began then", at)
	case r.oldest(p) < at:
		r.failf("CONV", "", what+"the servers were last compared at %d", at, p.latest)
	}
	p.last = at
}
