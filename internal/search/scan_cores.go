package search

import "runtime"

// scanCores has an element for each vector search that is computing, in any index. Without this limit, a few
// clients would occupy all cores.
type scanCores chan struct{}

// newScanCores leaves the router a core, if there are several.
func newScanCores() scanCores { return make(scanCores, max(1, runtime.GOMAXPROCS(0)-1)) }

// scanTurn is one search's claim on a core. It begins at the engine's first poll, so a short search never waits.
type scanTurn struct {
	cores scanCores
	held  bool
}

// renew lets the searches that wait go first. So a long search slows the others down, but does not block them.
func (t *scanTurn) renew() {
	t.release()
	t.cores <- struct{}{}
	t.held = true
}

func (t *scanTurn) release() {
	if t.held {
		<-t.cores
		t.held = false
	}
}
