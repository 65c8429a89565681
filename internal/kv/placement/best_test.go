package placement

import (
	"math"

	"github.com/distributedstorage/ds/internal/kv"
)

// best says how level the servers can be, as the sum of the squares of how many copies each has, and how many
// copies must join for that. It is a flow of minimal cost: copies go from sets of partitions that have the
// same servers, through zones, to servers.
func best(t *Places, w Target) (squares, joined int) {
	s := spread{Places: t, Target: w}
	s.zone()
	alike := map[[MaxServers]bool]int{}
	for p := range kv.Partition(kv.Partitions) {
		var on [MaxServers]bool
		for n := range on {
			on[n] = t.Copy(p, Server(n)) >= 0
		}
		alike[on]++
	}
	const source, sink, servers = 0, 1, 2
	f := flow{edges: make([][]edge, servers+MaxServers)}
	for on, partitions := range alike {
		set, zones := f.node(), map[uint64]int{}
		f.add(source, set, edge{room: partitions * w.Copies})
		for n, near := range s.near {
			if w.Servers>>n&1 == 0 {
				continue
			}
			if zones[near] == 0 {
				zones[near] = f.node()
				f.add(set, zones[near], edge{room: partitions * s.share})
			}
			e := edge{room: partitions}
			if !on[n] {
				e.cost = 1
			}
			f.add(zones[near], servers+n, e)
		}
	}
	const level = 2 * kv.Partitions * MaxCopies // counts for more than all joins
	for n := range MaxServers {
		f.add(servers+n, sink, edge{room: kv.Partitions, cost: level, steeper: 2 * level})
	}
	cost := 0
	for range kv.Partitions * w.Copies {
		cost += f.one(source, sink)
	}
	return cost / level, cost % level
}

type edge struct {
	to, back int // the node, and which of its edges is this one's reverse
	room     int
	cost     int
	steeper  int // by so much each unit costs more than the one before
}

type flow struct{ edges [][]edge }

func (f *flow) node() int {
	f.edges = append(f.edges, nil)
	return len(f.edges) - 1
}

func (f *flow) add(from, to int, e edge) {
	e.to, e.back = to, len(f.edges[to])
	back := edge{to: from, back: len(f.edges[from]), cost: e.steeper - e.cost, steeper: -e.steeper}
	f.edges[from], f.edges[to] = append(f.edges[from], e), append(f.edges[to], back)
}

// one sends one unit along the cheapest path, and returns what that costs.
func (f *flow) one(source, sink int) int {
	cost, by := make([]int, len(f.edges)), make([]*edge, len(f.edges))
	for n := range cost {
		cost[n] = math.MaxInt32
	}
	cost[source] = 0
	for queue := []int{source}; len(queue) > 0; queue = queue[1:] {
		for i := range f.edges[queue[0]] {
			if e := &f.edges[queue[0]][i]; e.room > 0 && cost[queue[0]]+e.cost < cost[e.to] {
				cost[e.to], by[e.to] = cost[queue[0]]+e.cost, e
				queue = append(queue, e.to)
			}
		}
	}
	for n := sink; n != source; {
		e := by[n]
		back := &f.edges[n][e.back]
		e.room, e.cost = e.room-1, e.cost+e.steeper
		back.room, back.cost = back.room+1, back.cost+back.steeper
		n = back.to
	}
	return cost[sink]
}
