package placement

import (
	"math"

	"github.com/distributedstorage/ds/internal/kv"
)

// optimalPlacement is the reference solver for the planner tests. It returns the best achievable balance,
// as the sum of the squares of each server's replica count, and the minimum number of joins that achieves
// it. It solves a min-cost flow problem: replicas flow from groups of partitions with the same servers,
// through zones, to servers.
func optimalPlacement(t *Places, w Target) (squares, joined int) {
	s := planner{Places: t, Target: w}
	s.computeZones()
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
		set, zones := f.addNode(), map[uint64]int{}
		f.addEdge(source, set, edge{capacity: partitions * w.Copies})
		for n, near := range s.zoneMask {
			if w.Servers>>n&1 == 0 {
				continue
			}
			if zones[near] == 0 {
				zones[near] = f.addNode()
				f.addEdge(set, zones[near], edge{capacity: partitions * s.maxPerZone})
			}
			e := edge{capacity: partitions}
			if !on[n] {
				e.cost = 1
			}
			f.addEdge(zones[near], servers+n, e)
		}
	}
	const level = 2 * kv.Partitions * MaxCopies // weight of balance; outweighs all joins together
	for n := range MaxServers {
		f.addEdge(servers+n, sink, edge{capacity: kv.Partitions, cost: level, costStep: 2 * level})
	}
	cost := 0
	for range kv.Partitions * w.Copies {
		cost += f.augment(source, sink)
	}
	return cost / level, cost % level
}

type edge struct {
	to, back int // target node, and the index of the reverse edge in that node
	capacity int
	cost     int
	costStep int // increase in cost for each unit of flow
}

type flow struct{ edges [][]edge }

func (f *flow) addNode() int {
	f.edges = append(f.edges, nil)
	return len(f.edges) - 1
}

func (f *flow) addEdge(from, to int, e edge) {
	e.to, e.back = to, len(f.edges[to])
	back := edge{to: from, back: len(f.edges[from]), cost: e.costStep - e.cost, costStep: -e.costStep}
	f.edges[from], f.edges[to] = append(f.edges[from], e), append(f.edges[to], back)
}

// augment sends one unit along the cheapest path and returns its cost.
func (f *flow) augment(source, sink int) int {
	cost, by := make([]int, len(f.edges)), make([]*edge, len(f.edges))
	for n := range cost {
		cost[n] = math.MaxInt32
	}
	cost[source] = 0
	for queue := []int{source}; len(queue) > 0; queue = queue[1:] {
		for i := range f.edges[queue[0]] {
			if e := &f.edges[queue[0]][i]; e.capacity > 0 && cost[queue[0]]+e.cost < cost[e.to] {
				cost[e.to], by[e.to] = cost[queue[0]]+e.cost, e
				queue = append(queue, e.to)
			}
		}
	}
	for n := sink; n != source; {
		e := by[n]
		back := &f.edges[n][e.back]
		e.capacity, e.cost = e.capacity-1, e.cost+e.costStep
		back.capacity, back.cost = back.capacity+1, back.cost+back.costStep
		n = back.to
	}
	return cost[sink]
}
