package sim

import (
	"math/bits"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/status"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/placement"
)

// Move makes a replica join or leave a partition, and reports whether the change has started.
func (r *Router) Move(c placement.Change) (begins bool) {
	r.beginStep()
	if begins = r.core.Move(r.w.now, c, &r.effects); begins {
		r.w.Printf("* %+v", c)
	}
	r.endStep()
	return begins
}

// MoveAnyReplica adds a replica of the partition on another server. If the partition has an extra replica
// already, or cannot have more, it removes one instead. roll chooses the server.
func (r *Router) MoveAnyReplica(p kv.Partition, roll int) {
	places, servers := r.core.Places(), len(r.w.Servers)
	copies := bits.OnesCount8(places[p].Used)
	leaves := copies > r.w.Geometry.Copies() || copies == min(servers, placement.MaxCopies)
	for i := range servers {
		if r.Move(placement.Change{Partition: p, Server: placement.Server((roll + i) % servers), Leaves: leaves}) {
			return
		}
	}
}

// Resize sends DS RESIZE. The reply has the tag.
func (r *Router) Resize(tag uint64, w status.Resize) {
	r.w.Printf("* resize %+v", w)
	r.Step(step.Input{Kind: step.InRequest, Op: step.OpResize, Tag: tag, Args: command.Args{Value: status.AppendResize(nil, w)}})
}

// StartScrub sends DS SCRUB START. The reply has the tag.
func (r *Router) StartScrub(tag uint64) {
	r.w.Printf("* scrub")
	r.Step(step.Input{Kind: step.InRequest, Op: step.OpScrub, Tag: tag, Args: command.Args{Value: []byte{1}}})
}
