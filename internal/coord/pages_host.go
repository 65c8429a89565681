package coord

import (
	"math"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/pages"
	"github.com/distributedstorage/ds/internal/coord/step"
)

// pagesHost implements pages.Core.
type pagesHost struct{ c *Core }

func (h pagesHost) SubmitInternal(in *step.Input, done pages.Done) {
	r := h.c.work.NewRequest(in)
	r.Done, r.Conn = done, math.MaxUint64 // no client has this ID
	r.Args.Flags &^= command.Notify | command.NotifyNew
	if in.Op == step.OpList {
		r.Partition, r.Hash = in.Partition, in.Hash
	}
	h.c.admission.Enter(r)
}

func (h pagesHost) HasHiddenRecords() bool { return h.c.peers.Anchors+h.c.peers.Pages > 0 }

func (h pagesHost) HasSuspectVersions() bool { return len(h.c.history.Suspect.List) > 0 }

// Close releases the coroutines of a core that will not be stepped again.
func (c *Core) Close() { c.pages.Reset() }
