package trio

import (
	"fmt"

	"github.com/distributedstorage/ds/internal/resp"
)

// mayLack is how many entries of the log a router may lack and still follow: those are on their way.
const mayLack = 1000

// list tells of the group, as its leader knows it.
func (r *Router) list() (list []resp.Router) {
	for n, p := range r.member.Progress() {
		one := resp.Router{State: "follows", Lacks: max(0, p.Lacks)}
		switch {
		case n == r.cfg.Number:
			one.State = "leads"
		case p.Lacks < 0:
			one.State = "away"
		case p.Lacks > mayLack, p.Joins:
			one.State = "behind"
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
