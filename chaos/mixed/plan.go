package main

import (
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"time"
)

// kind is a kind of fault, as --faults names it.
type kind string

const (
	pause       kind = "pause"
	kill        kind = "kill"
	hungDisk    kind = "hung-disk"
	slowDisk    kind = "slow-disk"
	fullDisk    kind = "full-disk"
	slowLink    kind = "slow-link"
	oneWayLink  kind = "one-way-link"
	descriptors kind = "descriptors"
	wipe        kind = "wipe"
	resize      kind = "resize"
	backup      kind = "backup"
)

// drawnKinds are the kinds from which the planner draws rounds.
var drawnKinds = []kind{
	pause, kill, hungDisk, slowDisk, fullDisk, slowLink, oneWayLink, descriptors, wipe, resize, backup,
}

var allKinds = slices.Concat(slices.Sorted(maps.Keys(sequences)), drawnKinds)

const (
	routers = 3
	servers = 4 // the last one is a spare until the first resize
)

// role identifies a process at the time a fault begins: 0 is the leader, 1 and 2 are the next routers, and
// the servers follow.
type role int

// fault is one planned fault.
type fault struct {
	kind    kind
	after   time.Duration // since its round began
	lasts   time.Duration
	targets []role        // only a pause has more than one
	delay   time.Duration // of each sync, or of each byte on a link
	variant int           // selects among the forms of the kind
}

// planner draws rounds of overlapping faults from a seed. It deals the kinds from a shuffled deck, so even a
// short run meets them all.
type planner struct {
	rng   *rand.Rand
	kinds []kind
	deck  []kind
}

func newPlanner(seed uint64, kinds []kind) *planner {
	return &planner{rng: rand.New(rand.NewPCG(seed, 0)), kinds: kinds}
}

// nextRound returns one to four faults that begin within three seconds. A round wipes one volume at most:
// the loss of two is outside the guarantees.
func (p *planner) nextRound() (round []fault) {
	for range 1 + p.rng.IntN(4) {
		if len(p.deck) == 0 {
			p.deck = slices.Clone(p.kinds)
			p.rng.Shuffle(len(p.deck), func(i, j int) { p.deck[i], p.deck[j] = p.deck[j], p.deck[i] })
		}
		if p.deck[0] == wipe && hasKind(round, wipe) {
			break
		}
		f := p.drawFault(p.deck[0])
		if p.deck = p.deck[1:]; len(round) > 0 {
			f.after = p.drawDuration(100*time.Millisecond, 3*time.Second)
		}
		round = append(round, f)
	}
	return round
}

func hasKind(round []fault, k kind) bool {
	return slices.ContainsFunc(round, func(f fault) bool { return f.kind == k })
}

// drawFault lets half of the faults outlast the liveness limit, so that the store must serve despite them.
func (p *planner) drawFault(k kind) fault {
	f := fault{kind: k, variant: p.rng.IntN(1 << 20), lasts: p.drawDuration(500*time.Millisecond, 5*time.Second)}
	if k != pause && k != wipe && k != backup && p.rng.IntN(2) == 0 {
		f.lasts = p.drawDuration(7*time.Second, 10*time.Second)
	}
	f.targets = []role{role(max(0, p.rng.IntN(routers+1)-1))} // the leader half of the time
	switch k {
	case pause:
		f.targets = p.drawSet()
	case kill, hungDisk, slowDisk, fullDisk, descriptors:
		if p.rng.IntN(4) == 0 {
			f.targets = []role{role(routers + p.rng.IntN(servers))}
		}
	}
	switch k {
	case hungDisk:
		f.delay = time.Minute // longer than the fault
	case slowDisk:
		f.delay = p.drawDuration(20*time.Millisecond, 800*time.Millisecond)
	case slowLink:
		f.delay = p.drawDuration(10*time.Millisecond, 200*time.Millisecond)
	}
	return f
}

// drawSet returns any set of processes, and most often one that real pauses produce.
func (p *planner) drawSet() (set []role) {
	const everything = 1<<(routers+servers) - 1
	likely := []int{0b001, 0b110, 0b111, everything}
	mask := 1 + p.rng.IntN(everything)
	if n := p.rng.IntN(len(likely) + 2); n < len(likely) {
		mask = likely[n]
	}
	for r := range role(routers + servers) {
		if mask>>r&1 == 1 {
			set = append(set, r)
		}
	}
	return set
}

// drawDuration is uniform on a logarithmic scale.
func (p *planner) drawDuration(lo, hi time.Duration) time.Duration {
	d := float64(lo) * math.Pow(float64(hi)/float64(lo), p.rng.Float64())
	return time.Duration(d).Round(time.Millisecond)
}

// parseKinds checks the names given to --faults. No name means every kind.
func parseKinds(names []string) (kinds []kind, err error) {
	if len(names) == 0 {
		return slices.Clone(allKinds), nil
	}
	for _, name := range names {
		if !slices.Contains(allKinds, kind(name)) {
			return nil, fmt.Errorf("--faults: %q is not one of %v", name, allKinds)
		}
		kinds = append(kinds, kind(name))
	}
	return kinds, nil
}
