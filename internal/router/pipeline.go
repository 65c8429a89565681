package router

import "github.com/distributedstorage/ds/internal/coord/step"

// pipeline is the requests that a client has given to one step. The core answers some at once: hot keys.
// These answers leave with the next one that follows. A write to the socket for them alone would cost more
// than they have saved.
type pipeline struct {
	turn  uint64 // of that step
	first uint64 // tag of the first request
	open  int    // requests that have no answer yet
}

// notePipelinesLocked counts each client's requests, before the effects of their step are carried out.
func (r *Router) notePipelinesLocked(batch []step.Input) {
	var c *client
	for i := range batch {
		in := &batch[i]
		if in.Kind != step.InRequest {
			continue
		}
		if c == nil || c.id != in.Conn {
			if c = r.mu.clients[in.Conn]; c == nil {
				continue
			}
		}
		c.pipeline.add(r.mu.serial+1, in.Tag)
	}
}

func (p *pipeline) add(turn, tag uint64) {
	if p.turn != turn {
		*p = pipeline{turn: turn, first: tag}
	}
	p.open++
}

// waits takes an answer, and reports whether it may wait for another one, which is sure to come. An error
// does not. Nor does a large value: others may need its memory.
func (p *pipeline) waits(turn uint64, reply *step.Reply) bool {
	if p.turn != turn || reply.Tag < p.first {
		return false
	}
	p.open--
	return p.open > 0 && reply.Code != step.ReplyFault && reply.Value == nil
}
