package respserver

import (
	"slices"
	"sync"
	"sync/atomic"

	"github.com/distributedstorage/ds/internal/frontend/resp"
	"github.com/distributedstorage/ds/internal/ops/health"
)

// restoreRow is the Change.Name of a row that exists from the beginning of a new store's restore to its end. No setting
// has this name.
const restoreRow = "restore-unfinished"

// newStoreGuard withholds the data of a store that may be new. Once the store serves data, it does so until it stops.
type newStoreGuard struct {
	verdict atomic.Pointer[health.NewStoreVerdict] // nil while the store serves data

	reviewing   sync.Mutex // taken before the locks of the archive, the storeWriter and the pause
	facts       health.NewStore
	wasReviewed bool
	isRestoring bool // restoreRow exists
}

// StartsDuringRestore reports whether an earlier router has left the restore of a new store unfinished.
func (s *Server) StartsDuringRestore() bool {
	return slices.ContainsFunc(s.cfg.Changed, func(c Change) bool { return c.Name == restoreRow })
}

// ReviewNewStore applies the verdict on the facts, to which it adds those that the port knows. The first call must
// precede Start.
func (s *Server) ReviewNewStore(facts health.NewStore) {
	g := &s.newStore
	g.reviewing.Lock()
	defer g.reviewing.Unlock()
	if !g.wasReviewed {
		g.wasReviewed, g.isRestoring = true, s.StartsDuringRestore()
	} else if g.verdict.Load() == nil {
		return
	}
	g.facts = facts
	s.judgeNewStoreLocked()
}

func (s *Server) judgeNewStoreLocked() {
	g := &s.newStore
	facts := g.facts
	facts.Archive, facts.Role = s.CheckArchive(), health.NameRole(s.Role())
	facts.HasKeys = facts.HasKeys || s.CountChanges().Writes > 0
	facts.Restoring = g.isRestoring

	verdict := facts.Judge()
	if verdict.Serves() { // clients will rely on the data, so a later start must not withhold it
		s.setRestoringLocked(false)
	}
	if verdict == s.CheckNewStore() {
		return
	}
	next, checks := &verdict, resp.CheckNewStore
	if verdict.Serves() {
		next, checks = nil, 0
	} else if verdict.Waits {
		checks |= resp.CheckNewStoreWait
	}
	g.verdict.Store(next)
	s.pause.mu.Lock()
	defer s.pause.mu.Unlock()
	s.pause.mu.newStore = checks
	s.applyPauseLocked()
}

// CheckNewStore returns the verdict that is in effect.
func (s *Server) CheckNewStore() health.NewStoreVerdict {
	if verdict := s.newStore.verdict.Load(); verdict != nil {
		return *verdict
	}
	return health.NewStoreVerdict{}
}

// NewStoreRefusal implements resp.Host. Clients take LOADING for a reason to try again.
func (h *host) NewStoreRefusal() string {
	if verdict := h.server().CheckNewStore(); !verdict.Serves() {
		return "LOADING " + verdict.Explain()
	}
	return ""
}

// RecordRestore implements resp.Host. It judges at once, so that the command after a restore runs.
func (h *host) RecordRestore(isUnfinished bool) {
	s := h.server()
	s.newStore.reviewing.Lock()
	defer s.newStore.reviewing.Unlock()
	if s.newStore.verdict.Load() != nil {
		s.setRestoringLocked(isUnfinished)
		s.judgeNewStoreLocked()
	}
}

func (s *Server) setRestoringLocked(isRestoring bool) {
	if isRestoring {
		s.store.saveChange(Change{Name: restoreRow, To: "yes"})
	} else if s.newStore.isRestoring {
		s.store.deleteRow(restoreRow)
	}
	s.newStore.isRestoring = isRestoring
}
