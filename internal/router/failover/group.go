package failover

import (
	"fmt"

	"github.com/distributedstorage/ds/internal/frontend/resp"
)

// list returns the leader's view of the group.
func (r *Router) list() (list []resp.Router) {
	for n, p := range r.member.View().Progress {
		one := resp.Router{State: "follows", Lacks: max(0, p.Lacks), Syncs: -1}
		switch {
		case n == r.cfg.Number:
			one.State = "leads"
		case p.Lacks < 0:
			one.State = "away"
		case p.Behind, p.Joins:
			one.State = "behind"
		}
		if p.Status.Known {
			one.Syncs = int64(p.Status.Syncs)
			for other, reaches := range p.Status.Reaches {
				if reaches {
					one.Reaches |= 1 << other
				}
			}
		}
		list = append(list, one)
	}
	return list
}

// yield hands the lead over once clients have their answers.
func (l *lead) yield(to int) (why string) {
	switch state := l.r.list()[to].State; state {
	case "leads":
		return ""
	case "follows":
		go l.finish(to)
		return ""
	default:
		return fmt.Sprintf("router %d is %s", to, state)
	}
}
