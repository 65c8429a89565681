package respserver

import (
	"fmt"

	"github.com/distributedstorage/ds/internal/command/script"
)

// CodeStore keeps the function libraries and the scripts of SCRIPT LOAD across restarts.
type CodeStore interface {
	// SaveCode queues a change. It must not block.
	SaveCode(script.Delta)
	// SettingsCommit returns a function that waits until all changes so far are committed, or fails.
	SettingsCommit() (wait func() error)
}

// WithScripts implements resp.Host. It passes any durable changes to the CodeStore.
func (h *host) WithScripts(use func(c *script.Cache)) {
	h.scripts.Lock()
	defer h.scripts.Unlock()
	use(h.scripts.Cache)
	if d := h.scripts.TakeDelta(); !d.Empty() && h.scripts.store != nil {
		h.scripts.store.SaveCode(d)
	}
}

// LogScript implements resp.Host.
func (h *host) LogScript(name string, lines script.Log) {
	if h.cfg.LogScript != nil {
		h.cfg.LogScript(name, lines)
	}
}

// StoresCode implements resp.Host.
func (h *host) StoresCode() bool { return h.cfg.CodeStore != nil }

// ReplaceCodeStore switches to the successor of a CodeStore that has failed. It saves all code again, because
// clients can already call the code whose commit failed.
func (s *Server) ReplaceCodeStore(next CodeStore) {
	s.scripts.Lock()
	defer s.scripts.Unlock()
	if s.scripts.store != next {
		s.scripts.store = next
		next.SaveCode(s.scripts.FullDelta())
	}
}

// pendingCommit returns a function that waits for the changes of users, settings and code so far.
func (h *host) pendingCommit() (wait func() error) {
	if h.cfg.Commit != nil {
		return h.cfg.Commit() // the raft log has the code too
	}
	h.scripts.Lock()
	defer h.scripts.Unlock()
	return h.scripts.store.SettingsCommit()
}

// BrokenLibraries describes each stored function library that did not load, and the remedy.
func (s *Server) BrokenLibraries() (list []string) {
	s.scripts.Lock()
	libraries := s.scripts.Libraries()
	s.scripts.Unlock()
	for _, l := range libraries.Sorted() {
		if l.Failure != "" {
			list = append(list, fmt.Sprintf("The library %q has no functions (%s). Correct it with FUNCTION LOAD REPLACE, "+
				"or remove it with FUNCTION DELETE.", l.Name, l.Failure))
		}
	}
	return list
}
