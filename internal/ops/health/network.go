package health

import (
	"fmt"
	"math/bits"
	"slices"
)

// A bad link makes servers and routers look slow or down. So its problem precedes theirs.

// addCause is like Add, but inserts the problem before those that are equally severe.
func (a *Verdict) addCause(p Problem) {
	others := a.Problems
	a.Problems, a.Level = nil, Good
	a.Add(p)
	a.Add(others...)
}

// describeCutOffServers returns the problem of the servers that reach other routers, but not the leader.
func (f *Facts) describeCutOffServers() Problem {
	servers := byNumber(f.CutOff, "server ", "servers ") + formatSet(f.CutOff)
	p := Problem{
		Code:  CodeServersCutOff,
		Level: Needy,
		Say:   fmt.Sprintf("Router %d is cut off from %s", f.Leader, servers),
		About: byNumber(f.CutOff, "The server runs, and reaches", "The servers run, and reach") +
			" another router. Check the network in between. " +
			"The leader hands over if another router reaches more servers.",
	}
	if f.Ready.UnavailableServers()&f.CutOff != 0 {
		p.Level = Failing
	}
	return p
}

// AddCutLink adds the problem of a router that reaches the third router, but not the leader.
func (a *Verdict) AddCutLink(leader, router int) {
	a.addCause(Problem{
		Code:  CodeLinkCut,
		Level: Needy,
		Say:   fmt.Sprintf("Routers %d and %d cannot reach each other", min(leader, router), max(leader, router)),
		About: fmt.Sprintf("Router %d runs, but cannot follow the leader. Check the network between the two.", router),
	})
}

// AddLossyLinks adds the problem of the links between three routers that lose packets. lossy has an element for each
// link, at the number of the router that is not one of its ends.
func (a *Verdict) AddLossyLinks(lossy [3]bool) {
	const routers = 0b111
	var links uint64
	for n := range lossy {
		if lossy[n] {
			links |= 1 << n
		}
	}
	p := Problem{Code: CodeLinkLossy, Level: Needy}
	switch rest := routers &^ links; bits.OnesCount64(links) {
	case 0:
		return
	case 1:
		low, high := bits.TrailingZeros64(rest), bits.Len64(rest)-1
		p.Say = fmt.Sprintf("The link between routers %d and %d loses packets", low, high)
		p.About = "Check the network between the two, and its MTU."
	case 2:
		p.Say = fmt.Sprintf("The links of router %d lose packets", slices.Index(lossy[:], false))
		p.About = "The link between the other two is better. Check the network of that router's host, and its MTU."
	default:
		p.Say = "The links between all routers lose packets"
		p.About = "Check the network, and its MTU."
	}
	p.About += " Until then, commands may be slow, and healthy servers and routers may seem slow or down."
	a.addCause(p)
}
