package sim

import (
	"math/bits"

	"github.com/distributedstorage/ds/internal/coord/status"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/placement"
)

// Move has a copy join or leave a partition, and reports whether that begins.
func (r *Router) Move(c placement.Change) (begins bool) {
	r.effects.Reset()
	r.stepped = r.w.now.Mono / 1e6
	if begins = r.core.Move(r.w.now, c, &r.effects); begins {
		r.w.Printf("* %+v", c)
	}
	r.noteLayout()
	r.carryOut()
	return begins
}

// Shift has another server get a copy of the partition. If there is one more than usual, or all servers have
// one, a copy leaves. roll chooses the server.
func (r *Router) Shift(p kv.Partition, roll int) {
	places, servers := r.core.Places(), len(r.w.Servers)
	copies := bits.OnesCount8(places[p].Used)
	leaves := copies > r.w.Geometry.Copies() || copies == min(servers, placement.MaxCopies)
	for i := range servers {
		if r.Move(placement.Change{Partition: p, Server: placement.Server((roll + i) % servers), Leaves: leaves}) {
			return
		}
	}
}

// Wish is DS RESIZE. The answer has the tag.
func (r *Router) Wish(tag uint64, w status.Resize) {
	r.w.Printf("* resize %+v", w)
	r.Step(step.Input{Kind: step.InRequest, Op: step.OpResize, Tag: tag, Value: status.AppendResize(nil, w)})
}

// StartScrub is DS SCRUB START. The reply has the tag.
func (r *Router) StartScrub(tag uint64) {
	r.w.Printf("* scrub")
	r.Step(step.Input{Kind: step.InRequest, Op: step.OpScrub, Tag: tag, Value: []byte{1}})
}
