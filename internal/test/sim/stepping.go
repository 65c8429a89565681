package sim

import "github.com/distributedstorage/ds/internal/coord/step"

// SettlePartly runs at most so many of the rounds of Settle, and so can stop in the middle of a command. With
// three routers it runs a corresponding number of random events.
func (w *World) SettlePartly(rounds int) {
	if w.group != nil {
		w.group.Act(rounds * 20)
		return
	}
	w.RunRounds(rounds)
}

// RunRounds runs at most so many of the rounds of Settle. No clock advances, also with three routers.
func (w *World) RunRounds(rounds int) {
	runRound := w.runRound
	if w.group != nil {
		runRound = w.group.runRound
		defer w.group.selectRouter()
	}
	for ; rounds > 0 && runRound(); rounds-- {
	}
}

// Tick advances the time by one tick for the router and the servers, and delivers nothing.
func (w *World) Tick() { w.tick(w.Router) }

// Enqueue gives a running core an input with its next batch. Unlike Request, it may be called from OnReply.
func (r *Router) Enqueue(in step.Input) {
	if r.core != nil {
		r.queue = append(r.queue, in)
	}
}

// routers returns all routers that may have a core.
func (w *World) routers() []*Router {
	list := []*Router{w.Router}
	if w.Paused != nil {
		list = append(list, w.Paused)
	}
	if w.group != nil {
		for _, m := range w.group.members {
			if m.r != nil {
				list = append(list, m.r)
			}
		}
	}
	return list
}

// LatestExpiry returns the highest expiry time that any core has reached.
func (w *World) LatestExpiry() int64 {
	latest := w.endedExpiry
	for _, r := range w.routers() {
		latest = max(latest, r.Vitals().Expiry)
	}
	return latest
}

// Close discards the cores and the members' journals of a world that is no longer needed.
func (w *World) Close() {
	for _, r := range w.routers() {
		r.closeCore()
	}
	if w.group == nil {
		return
	}
	for _, m := range w.group.members {
		if m.mirror != nil {
			m.mirror.CutPower(&m.synced.disk)
		}
	}
}
