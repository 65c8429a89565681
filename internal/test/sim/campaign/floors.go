package campaign

import (
	"fmt"
	"slices"
)

// share names a ratio that shows how much a campaign has proved.
type share int

const (
	judgedRegisters share = iota
	judgedTransactions
	judgedCollections
	judgedRelaxed
	judgedDeadlines
	judgedRefusals
	judgedLiveSingle
	judgedLiveGroup
	answeredCollections
	productionRuns
	twoCoreRuns
	busyRuns
	largeWaitRuns
	mediumWaitRuns
	sliceWaitRuns
	replayWaitRuns
	grantWaitRuns
	shortenedRoundRuns
	ticketedYieldRuns
	ticketlessYieldRuns
	answeredStandbyReads
	followingRuns
	pagedPromotionRuns
	shares
)

// floors has the lowest percentage of each share. A call is not judged if it is excused, or if the search
// gave up on its history.
var floors = [shares]struct {
	percent float64
	name    string
}{
	judgedRegisters:      {97, "replies on single keys judged for linearizability"},
	judgedTransactions:   {90, "replies to transactions, scripts and multi-key commands judged, with full durability"},
	judgedCollections:    {90, "other replies on collections judged, with full durability"},
	judgedRelaxed:        {80, "replies of these two kinds judged, with relaxed durability"},
	judgedDeadlines:      {8, "replies of a single router on single keys judged for their deadline, before the calm phase"},
	judgedRefusals:       {4, "replies of a single router on single keys judged for a needless refusal, before the calm phase"},
	judgedLiveSingle:     {34, "all replies of a single router judged for both their deadline and a needless refusal"},
	judgedLiveGroup:      {34, "all replies of three routers judged for both their deadline and a needless refusal"},
	answeredCollections:  {60, "transactions and calls on collections that were answered, and not refused"},
	productionRuns:       {20, "runs with three routers, collections and two replicas"},
	twoCoreRuns:          {10, "runs with three routers in which two received requests as leader at once"},
	busyRuns:             {90, "runs with at least 10 answered calls"},
	largeWaitRuns:        {60, "runs with slow readers in which a reservation of large values waited"},
	mediumWaitRuns:       {15, "runs with slow readers in which the read of a medium value waited"},
	sliceWaitRuns:        {6, "runs with slow readers in which the read of a slice waited"},
	replayWaitRuns:       {5, "runs with slow readers in which the replay of a hint waited"},
	grantWaitRuns:        {55, "runs with slow readers in which a transaction waited for a grant"},
	shortenedRoundRuns:   {5, "runs with slow readers in which a round ran fewer commands"},
	ticketedYieldRuns:    {25, "runs with slow readers in which a transaction with a ticket gave up its keys"},
	ticketlessYieldRuns:  {30, "runs with slow readers in which a transaction without a ticket gave up its keys"},
	answeredStandbyReads: {50, "reads of a standby that were answered, and compared with the restore points"},
	followingRuns:        {50, "runs with a standby in which it reached three restore points during the faults"},
	pagedPromotionRuns:   {50, "runs with a standby in which it was promoted with a paged collection"},
}

// fullSeeds is the size from which a campaign must reach every floor, rare state and fault, and keep every ceiling.
const fullSeeds = 2000

// tally counts the cases of a share.
type tally struct{ part, whole int }

func (t tally) percent() float64 { return 100 * float64(t.part) / float64(max(1, t.whole)) }

// count adds a case to a share, and returns holds.
func (e *env) count(s share, holds bool) bool {
	t := &e.out.tallies[s]
	if t.whole++; holds {
		t.part++
	}
	return holds
}

// chooseLiveShare returns the share that counts every reply to a client of this run.
func (e *env) chooseLiveShare() share {
	if e.group != nil {
		return judgedLiveGroup
	}
	return judgedLiveSingle
}

// countLiveReply counts that the latest reply was judged for both its deadline and a needless refusal.
func (e *env) countLiveReply() { e.out.tallies[e.chooseLiveShare()].part++ }

// countJudged adds the calls of a collection history to the shares. decided is false if the search gave up.
func (e *env) countJudged(h *collectionHistory, decided bool) {
	for _, c := range h.sent {
		s := judgedCollections
		if keys := c.Keys(); e.relaxedDurability() {
			s = judgedRelaxed
		} else if c.form == asTransaction || c.form == asScript || c.form == asProgram || keys&(keys-1) != 0 {
			s = judgedTransactions
		} else if !e.p.Collections {
			s = judgedRegisters
		}
		if e.count(answeredCollections, c.Answers != nil || c.Aborted) || c.lost {
			e.count(s, decided && !c.excused && !c.lost && !h.ExcusesAbort(c.CollectionCall))
		}
	}
}

// countRun adds a finished run to the shares of runs.
func (e *env) countRun() {
	e.count(productionRuns, e.p.RaftGroup && e.p.Collections && e.p.Duplication == 1)
	e.count(busyRuns, e.out.Replies["answered"] >= 10)
	if e.p.RaftGroup {
		e.count(twoCoreRuns, e.out.Seen[stateTwoCores] > 0)
	}
}

// Shortfalls describes each way in which a campaign has proved too little. One below fullSeeds has none.
func (o Options) Shortfalls(t *Totals) (list []string) {
	if t.Seeds < fullSeeds {
		return nil
	}
	for s, n := range t.tallies {
		singleRouter := slices.Contains([]share{judgedRelaxed, judgedDeadlines, judgedRefusals, judgedLiveSingle}, share(s))
		if n.percent() < floors[s].percent && !(o.RaftOnly && singleRouter) {
			list = append(list, fmt.Sprintf("%.1f %% is below the floor of %.0f %%: %s", n.percent(), floors[s].percent, floors[s].name))
		}
	}
	for kind := range excuseKinds {
		percent, x := t.percentExcused(kind), &excuseTable[kind]
		if percent > x.ceiling && !o.selectsSeeds() {
			list = append(list, fmt.Sprintf("%.1f %% of the runs is above the ceiling of %.1f %%: %s", percent, x.ceiling, x.name))
		}
	}
	if o.RaftOnly {
		return list
	}
	for _, kind := range t.Faults.RarelyApplied(t.Seeds) {
		list = append(list, fmt.Sprintf("applied less than once in %d seeds: %s", SeedsPerFault, kind))
	}
	for s, n := range t.Seen {
		if n == 0 {
			list = append(list, "never reached: "+StateNames[s])
		}
	}
	return list
}
