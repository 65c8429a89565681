package campaign

import (
	"strings"

	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/wire"
	"github.com/distributedstorage/ds/internal/test/sim"
	"github.com/distributedstorage/ds/internal/test/sim/serverdisk"
)

// serverFaults affect a running server. serverVolumeFaults affect a stopped one, just before it restarts.
var serverFaults, serverVolumeFaults []faultSpec

func init() {
	serverFaults = []faultSpec{
		{"loses its power", []faultClass{rowKill, rowPower}, 4, always(func(r *run, s *Step) { r.killServer(s, 0) })},
		{"is killed, a part of its last writes on disk", []faultClass{rowKill, rowTorn}, 3, always(func(r *run, s *Step) { r.killServer(s, s.Amount) })},
		{"is stopped in order", []faultClass{rowKill}, 3, always(func(r *run, s *Step) {
			r.markUnhealthy(s.Server)
			r.w.Servers[s.Server].Stop()
		})},
		{"goes without a word", []faultClass{rowPower, rowSlow}, 2, always(func(r *run, s *Step) {
			r.markUnhealthy(s.Server)
			r.w.Servers[s.Server].Vanish(r.limitPowerLoss(s.Server, 0))
			r.cover(stateHalfOpen)
		})},
		{"is killed with every other", []faultClass{rowKill}, 1, always(func(r *run, s *Step) {
			for n := range r.w.Servers {
				r.killServer(&Step{Server: n}, int(s.Roll>>(4*n)%5))
			}
		})},
		{"is paused", []faultClass{rowPause}, 3, always(func(r *run, s *Step) { r.holdServer(s).Paused = true })},
		{"its disk stalls", []faultClass{rowDisk}, 3, always(func(r *run, s *Step) { r.holdServer(s).HoldSync = true })},
		{"its disk stalls for 10 s", []faultClass{rowDisk}, 1, always(func(r *run, s *Step) {
			r.hold(s.Server, 10_000)
			r.markUnhealthy(s.Server)
			r.w.Servers[s.Server].HoldSync = true
		})},
		{"its disk is full", []faultClass{rowDisk}, 2, always(func(r *run, s *Step) { r.setDiskFaults(s, serverdisk.Faults{Full: true}) })},
		{"its disk has no room for records", []faultClass{rowDisk}, 2, always(func(r *run, s *Step) {
			r.setDiskFaults(s, serverdisk.Faults{Room: wire.RoomLow + wire.Room(s.Roll%2)})
		})},
		{"loses its power at a sync", []faultClass{rowPower, rowTorn}, 3, (*run).cutPowerAtSync},
		{"its next sync fails", []faultClass{rowDisk}, 2, always(func(r *run, s *Step) { r.setDiskFaults(s, serverdisk.Faults{SyncFails: true}) })},
		{"its values can't be read", []faultClass{rowDisk}, 2, always(func(r *run, s *Step) { r.setDiskFaults(s, serverdisk.Faults{ReadFails: true}) })},
		{"its values come late", []faultClass{rowDisk}, 4, always(func(r *run, s *Step) { r.setDiskFaults(s, serverdisk.Faults{ReadMillis: 1 << (s.Roll % 12)}) })},
		{"a bit of a value flips", []faultClass{rowTorn}, 4, func(r *run, s *Step) bool { return r.corruptValue(s.Server, s.Key) }},
		{"bits flip, elsewhere on every copy", []faultClass{rowTorn}, 2, (*run).corruptOnEveryServer},
		{"holds a record of another router", []faultClass{rowClocks}, 6, (*run).insertForeignRecord},
		{"a backup of its volume is made", []faultClass{rowWiped}, 3, always(func(r *run, s *Step) {
			r.backups[s.Server] = &backup{r.w.Servers[s.Server].Snapshot(), r.sessions[s.Server]}
		})},
	}
	serverVolumeFaults = []faultSpec{
		{"starts", []faultClass{rowKill}, 6, always(func(*run, *Step) {})},
		{"is wiped", []faultClass{rowWiped}, 3, func(r *run, s *Step) bool {
			if !r.expendable(s.Server) {
				return false
			}
			r.wipe(s.Server)
			return true
		}},
		{"gets an old volume", []faultClass{rowWiped}, 3, func(r *run, s *Step) bool { return r.restoreBackup(s.Server) }},
		{"gets the volume of another", []faultClass{rowWiped}, 1, (*run).startOnWrongVolume},
		{"a file of its volume is damaged, cut off or lost", []faultClass{rowTorn}, 3, (*run).damageFile},
	}
}

// applicableVolumeFaults returns the volume faults for this run. The last one damages files, which the
// model engine does not have.
func (r *run) applicableVolumeFaults() []faultSpec {
	if r.p.Engine == engineDurable {
		return serverVolumeFaults
	}
	return serverVolumeFaults[:len(serverVolumeFaults)-1]
}

// runServerStep injects a fault into a running server. A stopped server gets a volume fault and restarts.
func (r *run) runServerStep(s *Step) {
	if r.group != nil {
		r.runRaftServerStep(s)
		return
	}
	srv := r.w.Servers[s.Server]
	if srv.Alive() {
		r.injectRandom(targetServer, serverFaults, s)
		return
	}
	r.injectRandom(targetDownServer, r.applicableVolumeFaults(), s)
	if s.Roll>>8%2 == 0 {
		srv.Disk = serverdisk.Faults{}
	}
	if !srv.Alive() {
		r.must(srv.Start())
	}
}

// holdServer starts a timed fault on the step's server, and returns that server.
func (r *run) holdServer(s *Step) *sim.Server {
	r.hold(s.Server, s.Millis)
	r.markUnhealthy(s.Server)
	return r.w.Servers[s.Server]
}

func (r *run) setDiskFaults(s *Step, d serverdisk.Faults) {
	r.holdServer(s).Disk = d
}

// cutPowerAtSync schedules a power loss at one of the next syncs. It is skipped with relaxed durability,
// where the campaign must know in advance what is lost.
func (r *run) cutPowerAtSync(s *Step) bool {
	if r.relaxedDurability() {
		return false
	}
	r.setDiskFaults(s, serverdisk.Faults{PowerAt: 1 + int(s.Roll%12)})
	return true
}

// killServer crashes a server. kept is the number of quarters of its unsynced writes that reach the disk.
func (r *run) killServer(s *Step, kept int) {
	srv := r.w.Servers[s.Server]
	kept = r.limitPowerLoss(s.Server, kept)
	if srv.Unsynced() && kept < 4 {
		r.cover(stateKilledUnsynced)
		if kept > 0 && kept < 4 {
			r.cover(stateTornVolume)
		}
	}
	srv.KillTorn(kept)
	r.markUnhealthy(s.Server)
}

// restoreBackup restores server n's backup if that loses no data, and reports whether it did.
func (r *run) restoreBackup(n int) bool {
	b := r.backups[n]
	if b == nil || b.sessions >= r.sessions[n] || !r.expendable(n) {
		return false
	}
	for i := range r.p.Keys {
		k := &r.p.Keys[i]
		if b.volume.Rotten(k.DB, k.Name) {
			return false // it was repaired since, perhaps from a source that is gone
		}
		old := b.volume.Head(k.DB, k.Name)
		// after an adoption the campaign knows only the surviving records
		gone := r.collectedHead(n, k).Newer(old) || old.Newer(r.newestDurable(k))
		if old.Kind == kv.Live && gone && !r.absenceKnownElsewhere(n, k) {
			return false
		}
	}
	r.w.Servers[n].Restore(b.volume)
	r.resetCollected(n)
	r.lastDurable = nil
	r.losses.mayHaveLost[n] = true
	r.backups[n] = nil
	return true
}

// startOnWrongVolume checks that a server refuses to start on another server's volume.
func (r *run) startOnWrongVolume(s *Step) bool {
	srv, other := r.w.Servers[s.Server], r.w.Servers[(s.Server+1)%len(r.w.Servers)]
	volume := other.Snapshot()
	if srv == other || !volume.Claimed() {
		return false
	}
	own := srv.Swap(volume)
	err := srv.Start()
	if err == nil || !strings.Contains(err.Error(), "volume is that of server") {
		r.failf("ASSERTED", "", "server %d started on the volume of another: %v", s.Server, err)
	}
	r.cover(stateWrongVolume)
	srv.Kill()
	srv.Swap(own)
	return true
}
