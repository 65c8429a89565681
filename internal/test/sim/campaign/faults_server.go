package campaign

import (
	"strings"

	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/wire"
	"github.com/distributedstorage/ds/internal/test/sim"
	"github.com/distributedstorage/ds/internal/test/sim/serverdisk"
)

// serverFaults happen to a server that runs, damages to one that is down, before it starts again.
var serverFaults, damages []faultSpec

func init() {
	serverFaults = []faultSpec{
		{"loses its power", []faultClass{rowKill, rowPower}, 4, always(func(r *run, s *Step) { r.killServer(s, 0) })},
		{"is killed, a part of its last writes on disk", []faultClass{rowKill, rowTorn}, 3, always(func(r *run, s *Step) { r.killServer(s, s.Amount) })},
		{"is stopped in order", []faultClass{rowKill}, 3, always(func(r *run, s *Step) {
			r.ails(s.Server)
			r.w.Servers[s.Server].Stop()
		})},
		{"goes without a word", []faultClass{rowPower, rowSlow}, 2, always(func(r *run, s *Step) {
			r.ails(s.Server)
			r.w.Servers[s.Server].Vanish(r.cut(s.Server, 0))
			r.saw(stateHalfOpen)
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
			r.ails(s.Server)
			r.w.Servers[s.Server].HoldSync = true
		})},
		{"its disk is full", []faultClass{rowDisk}, 2, always(func(r *run, s *Step) { r.badDisk(s, serverdisk.Faults{Full: true}) })},
		{"its disk has no room for records", []faultClass{rowDisk}, 2, always(func(r *run, s *Step) {
			r.badDisk(s, serverdisk.Faults{Room: wire.RoomLow + wire.Room(s.Roll%2)})
		})},
		{"loses its power at a sync", []faultClass{rowPower, rowTorn}, 3, (*run).cutPower},
		{"its next sync fails", []faultClass{rowDisk}, 2, always(func(r *run, s *Step) { r.badDisk(s, serverdisk.Faults{SyncFails: true}) })},
		{"its values can't be read", []faultClass{rowDisk}, 2, always(func(r *run, s *Step) { r.badDisk(s, serverdisk.Faults{ReadFails: true}) })},
		{"its values come late", []faultClass{rowDisk}, 4, always(func(r *run, s *Step) { r.badDisk(s, serverdisk.Faults{ReadMillis: 1 << (s.Roll % 12)}) })},
		{"a bit of a value flips", []faultClass{rowTorn}, 4, func(r *run, s *Step) bool { return r.rot(s.Server, s.Key) }},
		{"bits flip, elsewhere on every copy", []faultClass{rowTorn}, 2, (*run).rotEverywhere},
		{"holds a record of another router", []faultClass{rowClocks}, 6, (*run).foreign},
		{"a backup of its volume is made", []faultClass{rowWiped}, 3, always(func(r *run, s *Step) {
			r.backups[s.Server] = &backup{r.w.Servers[s.Server].Snapshot(), r.sessions[s.Server]}
		})},
	}
	damages = []faultSpec{
		{"starts", []faultClass{rowKill}, 6, always(func(*run, *Step) {})},
		{"is wiped", []faultClass{rowWiped}, 3, func(r *run, s *Step) bool {
			if !r.expendable(s.Server) {
				return false
			}
			r.wipe(s.Server)
			return true
		}},
		{"gets an old volume", []faultClass{rowWiped}, 3, func(r *run, s *Step) bool { return r.restore(s.Server) }},
		{"gets the volume of another", []faultClass{rowWiped}, 1, (*run).mixUp},
		{"a file of its volume is damaged, cut off or lost", []faultClass{rowTorn}, 3, (*run).spoil},
	}
}

// damagesHere are those that can happen to a volume: the last is of files, and the model has none.
func (r *run) damagesHere() []faultSpec {
	if r.p.Engine == engineDurable {
		return damages
	}
	return damages[:len(damages)-1]
}

// serverFault starts a server that is down; one that runs has a fault.
func (r *run) serverFault(s *Step) {
	if r.trio != nil {
		r.trioServerFault(s)
		return
	}
	srv := r.w.Servers[s.Server]
	if srv.Alive() {
		r.inject(targetServer, serverFaults, s)
		return
	}
	r.inject(targetDownServer, r.damagesHere(), s)
	if s.Roll>>8%2 == 0 {
		srv.Disk = serverdisk.Faults{}
	}
	if !srv.Alive() {
		r.must(srv.Start())
	}
}

func (r *run) holdServer(s *Step) *sim.Server {
	r.hold(s.Server, s.Millis)
	r.ails(s.Server)
	return r.w.Servers[s.Server]
}

func (r *run) badDisk(s *Step, d serverdisk.Faults) {
	r.holdServer(s).Disk = d
}

// cutPower lets the power go at one of the next syncs. With a relaxed durability it goes when it is
// known what is lost.
func (r *run) cutPower(s *Step) bool {
	if r.relaxed() {
		return false
	}
	r.badDisk(s, serverdisk.Faults{PowerAt: 1 + int(s.Roll%12)})
	return true
}

// killServer ends a server. Of what it had not synced, so many fourths have reached the disk.
func (r *run) killServer(s *Step, kept int) {
	srv := r.w.Servers[s.Server]
	kept = r.cut(s.Server, kept)
	if srv.Unsynced() && kept < 4 {
		r.saw(stateKilledUnsynced)
		if kept > 0 && kept < 4 {
			r.saw(stateTornVolume)
		}
	}
	srv.KillTorn(kept)
	r.ails(s.Server)
}

// restore puts an old volume back, if nothing is lost by it.
func (r *run) restore(n int) bool {
	b := r.backups[n]
	if b == nil || b.sessions >= r.sessions[n] || !r.expendable(n) {
		return false
	}
	for i := range r.p.Keys {
		k := &r.p.Keys[i]
		if b.volume.Rotten(k.DB, k.Name) {
			return false // it was mended since, perhaps by what nobody has any more
		}
		old := b.volume.Head(k.DB, k.Name)
		gone := r.forgot(n, k).Newer(old) || old.Newer(r.remains(k)) // after an adoption the campaign knows only what is left
		if old.Kind == kv.Live && gone && !r.knownElsewhere(n, k) {
			return false
		}
	}
	r.w.Servers[n].Restore(b.volume)
	r.forgetAll(n)
	r.lasting = nil
	r.losses.torn[n] = true
	r.backups[n] = nil
	return true
}

// mixUp starts the server on the volume of another, which it must refuse.
func (r *run) mixUp(s *Step) bool {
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
	r.saw(stateMixedUp)
	srv.Kill()
	srv.Swap(own)
	return true
}
