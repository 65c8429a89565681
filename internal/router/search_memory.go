package router

// shareBudgets takes the indexer's memory from the core's budgets, until the router stops.
func (r *Router) shareBudgets() {
	if r.cfg.Indexer == nil {
		return
	}
	stop := r.cfg.Indexer.WatchMemory(r.indexerBytes.Store)
	r.running.Go(func() {
		<-r.stopping
		stop()
	})
}
