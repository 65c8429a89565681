package campaign

import (
	"errors"

	"github.com/distributedstorage/ds/internal/server/store"
	"github.com/distributedstorage/ds/internal/test/sim"
)

// Faults that corrupt stored values or damage the files of a volume.

// corruptValue flips a bit in a key's value on server n, if another replica or the journal has an intact
// copy. It reports whether it did.
func (si *serverInjector) corruptValue(n, key int) bool {
	k := &si.p.Keys[key]
	srv := si.w.Servers[n]
	if !srv.Alive() || !si.model.mayCorrupt(n, k) {
		return false
	}
	corrupted := srv.Store().Corrupt(k.DB, k.Name)
	if corrupted {
		si.cover(stateCorrupted)
		si.excuseCorruption(k)
	}
	return corrupted
}

// corruptOnEveryServer corrupts a different key on each server.
func (si *serverInjector) corruptOnEveryServer(s *Step) bool {
	corrupted := false
	for n := range si.w.Servers {
		corrupted = si.corruptValue(n, (s.Key+n)%len(si.p.Keys)) || corrupted
	}
	return corrupted
}

// confirmedSequence returns the highest apply sequence that a stopped server has confirmed. With relaxed
// durability that is everything on its volume, which may be more than it synced before it stopped.
func (si *serverInjector) confirmedSequence(srv *sim.Server) uint64 {
	if !si.relaxedDurability() {
		return srv.Durable()
	}
	defer srv.Swap(srv.Snapshot())
	si.must(srv.Start())
	defer srv.Kill()
	return srv.Durable()
}

// damageFile damages a file of an expendable volume and starts the server. If the volume cannot be opened,
// it is wiped, as the error message instructs.
func (si *serverInjector) damageFile(s *Step) bool {
	srv := si.w.Servers[s.Server]
	if !si.model.expendable(s.Server) {
		return false
	}
	confirmed := si.confirmedSequence(srv)
	what := srv.CorruptFile(s.Roll)
	if what == "" {
		return false
	}
	si.tracef("server %d: %s", s.Server, what)
	si.cover(stateVolumeDamaged)
	si.backups[s.Server], si.durability.lastDurable = nil, nil // a tombstone that only this server had may be gone
	si.model.mayHaveLost[s.Server] = true
	err := srv.Start()
	switch {
	case err == nil && si.pages.lastCopyIsCorrupt(s.Server):
		srv.Kill() // the store would not converge until a client deletes the collection
	case err == nil && (srv.Durable() >= confirmed || si.model.rollbackIsDetected(s.Server, srv.Durable())):
		si.cover(stateDamagedOpened)
		si.model.corrupted = append(si.model.corrupted, si.pages.listCorrupt(s.Server)...)
		for _, k := range si.p.Keys {
			if srv.IsCorrupt(k.DB, k.Name) {
				si.excuseCorruption(&k)
			}
		}
		return true
	case err == nil: // indistinguishable from a loss of unsynced writes
		srv.Kill()
	case !errors.Is(err, store.ErrDamaged):
		si.failf("ASSERTED", "", "server %d fails to start with an error that names no remedy: %v", s.Server, err)
	default:
		si.cover(stateDamagedRefused)
	}
	si.wipe(s.Server)
	return true
}
