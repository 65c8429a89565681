package router

import (
	"errors"
	"time"

	"go.uber.org/zap"

	"github.com/distributedstorage/ds/internal/frontend/respserver"
	"github.com/distributedstorage/ds/internal/ops/health"
)

// This file collects the facts by which a store that may be new withholds its data: see health.NewStore.

const newStorePoll = 20 * time.Millisecond

// guardNewStore withholds the data of a port that has yet to start, unless the journal shows that the store is not new.
func (r *Router) guardNewStore(port *respserver.Server) {
	stored := port.CheckArchive()
	if !port.StartsDuringRestore() && (r.cfg.Archive == "" || stored.IsAccepted(r.cfg.Archive)) {
		return
	}
	r.mu.Lock()
	r.newStore = health.NewStore{Location: r.cfg.Archive, IsSuspect: r.mu.isNewJournal || stored != nil && stored.Newest == 0}
	r.mu.Unlock()
	r.observeKeys(&r.newStore)
	if r.cfg.Archive != "" {
		port.ExpectArchive(r.cfg.Archive, "")
	}
	port.ReviewNewStore(r.newStore)
}

// watchNewStore renews the facts until the store serves data. The archiver needs the servers, so commands wait anew
// once those have connected.
func (r *Router) watchNewStore() {
	port, facts := r.front.port.Load(), r.newStore
	ticker := time.NewTicker(newStorePoll)
	defer ticker.Stop()
	var logged string
	for since := time.Now(); !port.CheckNewStore().Serves(); {
		select {
		case <-ticker.C:
		case <-r.stopping:
			return
		}
		wasUnready := facts.Unready != nil
		if r.observeKeys(&facts); wasUnready && facts.Unready == nil {
			since = time.Now()
		}
		facts.HasWaited = time.Since(since) >= ownerCheckTimeout
		port.ReviewNewStore(facts)
		if v := port.CheckNewStore(); !v.Serves() && !v.Waits && v.Problem.Say != logged {
			logged = v.Problem.Say
			r.log.Warn("commands on data get LOADING", zap.String("why", v.Explain()))
		}
	}
	if logged != "" {
		r.log.Info("the new store has stopped withholding its data")
	}
}

// observeKeys asks for the readiness first, so that the keys of all servers that it counts are known.
func (r *Router) observeKeys(facts *health.NewStore) {
	facts.Unready = health.Evaluate(r.healthFacts()).Unready
	r.mu.Lock()
	defer r.mu.Unlock()
	facts.HasKeys = r.mu.core.KnowsOfKeys()
}

// newStoreErr returns why the store withholds its data, or nil.
func (r *Router) newStoreErr() error {
	if port := r.front.port.Load(); port != nil {
		if verdict := port.CheckNewStore(); !verdict.Serves() {
			return errors.New(verdict.Explain())
		}
	}
	return nil
}
