package campaign

import (
	"slices"

	"github.com/distributedstorage/ds/internal/kv/wire"
)

// rareFaultTimes is how often addRareFaults inserts each fault.
const rareFaultTimes = 8

// addRareFaults inserts the faults that need the production journal or multi-chunk values. Few runs have those, so
// random steps alone would reach the faults' states only once or twice in a campaign.
func (p *Plan) addRareFaults() {
	if p.RaftGroup {
		return
	}
	rng := p.stream(0x4a4e)
	insert := func(fault Step) {
		for range rareFaultTimes {
			fault.Server, fault.Roll, fault.Millis = rng.IntN(p.Servers), rng.Uint32(), 50
			steps := []Step{fault}
			if fault.Category == router { // one of the two usually restarts it
				steps = append(steps, fault)
			}
			p.List = slices.Insert(p.List, rng.IntN(len(p.List)+1), steps...)
		}
	}
	if p.Journal == engineDurable {
		insert(Step{Category: router, Which: findFault(routerFaults, "crash during a journal sync"), Amount: 1})
		insert(Step{Category: router, Which: findFault(routerFaults, "journal write error"), Amount: 3})
	}
	key := slices.IndexFunc(p.Keys, func(k Key) bool { return k.Class == register })
	if key >= 0 && slices.Max(p.ValueBytes) > wire.ChunkSize {
		which := findFault(networkFaults, "connection closed during a large value")
		insert(Step{Category: network, Which: which, Key: key, Amount: 3})
	}
}

// findFault returns the number for which chooseFault picks the named fault.
func findFault(from []faultSpec, name string) (which uint32) {
	at := slices.IndexFunc(from, func(f faultSpec) bool { return f.name == name })
	for i := range from[:at] {
		which += from[i].weight
	}
	return which
}
