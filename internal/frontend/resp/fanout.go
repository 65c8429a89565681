package resp

import (
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
)

// fan is a command that goes over all partitions, such as KEYS or SCAN. It sends its requests in
// rounds. No other command of the session runs at the same time.
type fan interface {
	// issue adds the requests that may be sent now.
	issue(s *Session)
	// runnable reports whether issue would add any.
	runnable() bool
	// reply takes the reply to a part, and reports whether it was the last.
	reply(s *Session, r *step.Reply, part int, body []byte) bool
	// render appends the answer of the command. r and body are the last reply.
	render(s *Session, b []byte, sl *slot, r *step.Reply, body []byte) []byte
}

// start begins a fan for the current command.
func (s *Session) start(c *commandSpec, f fan) {
	s.request(c, joinFan, 0)
	s.fanout = f
	f.issue(s)
}

func (s *Session) endFan(b []byte, sl *slot, r *step.Reply, body []byte) []byte {
	f := s.fanout
	s.fanout, s.gathered = nil, 0 // no other command was under way
	return f.render(s, b, sl, r, body)
}

// list asks for n keys of a partition, beginning at a hash.
func (s *Session) list(from kv.Hash, n int) {
	p := from.Partition()
	in := s.part(int(p), step.OpList, nil)
	in.Partition, in.Hash, in.N = p, from, int64(n)
}
