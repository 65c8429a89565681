package campaign

import (
	"fmt"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/sessions"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/server/replica"
	"github.com/distributedstorage/ds/internal/test/sim"
	"github.com/distributedstorage/ds/internal/test/sim/oracle"
)

// routerVolumeFaults lose or replace the volume of a running router, or start a second router on a copy of
// it. They are used only in runs with Params.JournalFaults.
var routerVolumeFaults = []faultSpec{
	{"its journal is lost", []faultClass{rowJournal}, 2, (*run).loseJournal},
	{"a copy of its journal is made", []faultClass{rowJournal}, 3, func(r *run, _ *Step) bool { return r.backUpJournal() }},
	{"an older copy of its journal is restored", []faultClass{rowJournal}, 4, (*run).restoreJournal},
	{"starts on an empty volume by mistake", []faultClass{rowJournal}, 3, (*run).startOnEmptyVolume},
	{"is paused, and another takes its place", []faultClass{rowSplitBrain}, 3, (*run).replaceRouter},
	{"that was replaced resumes", []faultClass{rowSplitBrain}, 6, (*run).resumeDeposed},
}

// routerVolume tracks the state of the router's volume.
type routerVolume struct {
	backup          *journalBackup // nil if there is none
	adopting        bool           // the volume is stale, so the next start adopts the servers
	lost            bool           // the stale volume is empty, rather than the backup
	givenUp         uint64         // bit set of the servers that were lost with it
	healing         bool
	survivors       map[int]kv.Head      // newest surviving record, by key whose newest record was lost
	lossyPartitions map[dbPartition]bool // partitions in which the router may report a loss
}

// dbPartition identifies a partition of one database.
type dbPartition struct {
	db   kv.DB
	part kv.Partition
}

// journalBackup is a snapshot of the router's volume, with the highest epoch and sequence that a server
// could have seen at that time.
type journalBackup struct {
	restore  func(*sim.Router)
	epoch    uint64
	sequence uint64
}

// originalCluster is the cluster ID that every run starts with.
var originalCluster = sim.Config().Cluster

func (r *run) backUpJournal() bool {
	if !r.w.Router.Serves() || r.w.Router.Failed() || !r.deposed.absent() || r.volume.adopting {
		return false
	}
	v := r.internals().Vitals()
	r.volume.backup = &journalBackup{r.w.Router.Snapshot(), v.Epoch, v.Sequence}
	return true
}

func (r *run) loseJournal(s *Step) bool {
	if !r.mayReplaceVolume() {
		return false // until adoption ends, servers must be compared with the volume being adopted on
	}
	r.volume.lost = true
	return r.hasWitness() && r.replaceVolume(s, r.w.Router.Lose)
}

func (r *run) restoreJournal(s *Step) bool {
	c := r.volume.backup
	if c == nil {
		r.backUpJournal()
		return false
	}
	if !r.mayReplaceVolume() {
		return false
	}
	if r.volume.lost = false; !r.hasWitness() {
		return false
	}
	applied := r.replaceVolume(s, func() { c.restore(r.w.Router) })
	r.volume.backup = nil
	return applied
}

// mayReplaceVolume reports whether a single router is serving on its latest volume, and no corrupt record
// may need the journal for its repair.
func (r *run) mayReplaceVolume() bool {
	rt := r.w.Router
	for i := range r.p.Keys {
		if r.anyCorrupt(&r.p.Keys[i]) {
			return false
		}
	}
	return rt.Serves() && !rt.Failed() && !rt.HoldSync && !r.volume.adopting && r.deposed.absent()
}

// hasWitness reports whether a reachable server knows of a later state than the replacement volume has.
// Without one, the router cannot detect that its volume is stale, and would serve.
func (r *run) hasWitness() bool {
	for n, srv := range r.w.Servers {
		if srv.Reachable() && r.volume.givenUp>>n&1 == 0 && r.knowsLaterState(srv.Knowledge()) {
			return true
		}
	}
	return false
}

func (r *run) knowsLaterState(id replica.Identity, sequence uint64) bool {
	switch c := r.volume.backup; {
	case id.Cluster != originalCluster:
		return false
	case r.volume.lost:
		return true
	case c == nil:
		return false
	default:
		return id.Epoch > c.epoch || id.Epoch == c.epoch && sequence > c.sequence
	}
}

// replaceVolume kills the router and calls change to replace its volume. It checks that the router refuses
// to serve on that volume without adoption.
func (r *run) replaceVolume(s *Step, change func()) bool {
	if s.Roll>>18%2 == 0 {
		r.makeServerLag(s)
		if r.w.Router.Down() || !r.hasWitness() { // the last witness is gone
			return false
		}
		defer r.readWithServerDown(s)
	}
	r.pickServerToGiveUp(s)
	mark := r.internals().Vitals().Expiry
	r.killRouter(s.Amount-1, int(s.Roll>>22%5))
	r.allowLoss(func() {
		change()
		r.destroyGivenUp()
	})
	if behind := mark + r.internals().Apart() - r.w.Now().Wall; behind > 0 {
		r.w.JumpWall(behind) // the expiry watermark is lost too, so a clock behind it would be a double fault
	}
	r.volume.adopting = true
	if s.Roll>>9%4 == 0 { // the operator knows, and adopts at once
		r.startRouter()
		return true
	}
	r.w.Config.Adopt, r.w.Config.GiveUp = false, 0
	r.must(r.w.Router.Start())
	r.redial()
	r.w.Settle()
	if r.w.Router.Serves() {
		r.failf("FRESH", "", "the router serves on a lost or older journal, although a server knows better")
	}
	if r.volume.lost {
		r.cover(stateLostNoticed)
	} else {
		r.cover(stateOlderNoticed)
	}
	return true
}

// startOnEmptyVolume starts the router on an empty volume while no server can reach it, sends writes, and
// restores the right volume. None of those writes may have been acknowledged.
func (r *run) startOnEmptyVolume(s *Step) bool {
	if !r.mayReplaceVolume() {
		return false
	}
	var cut []*sim.Server
	for _, srv := range r.w.Servers {
		if !srv.Unplugged {
			srv.Unplugged = true
			srv.HangUp()
			cut = append(cut, srv)
		}
	}
	r.killRouter(s.Amount-1, int(s.Roll>>22%5))
	right := r.w.Router.Snapshot()
	r.w.Router.Lose()
	r.must(r.w.Router.Start())
	r.w.Settle()
	r.writeKeys(s, "m")
	r.w.Pass([]int64{20, r.p.Config.AwayMillis + 100}[s.Roll>>18%2])
	r.writeKeys(s, "n")
	r.w.Settle()
	r.killRouter(0, 0)
	right(r.w.Router)
	r.startRouter()
	for _, srv := range cut {
		srv.Unplugged = false
	}
	r.cover(stateEmptyVolume)
	return true
}

// makeServerLag writes keys while a server is disconnected, and then lets it reconnect. Only the journal
// knows which writes it missed.
func (r *run) makeServerLag(s *Step) {
	srv := r.w.Servers[s.Server]
	if srv.Unplugged {
		return
	}
	srv.Unplugged = true
	srv.HangUp()
	r.w.Settle()
	r.writeKeys(s, "b")
	r.w.Settle()
	r.markUnhealthy(s.Server)
	srv.Unplugged = false
}

// readWithServerDown completes the adoption, disconnects one server and reads all keys. The remaining
// replica may be the lagging one.
func (r *run) readWithServerDown(s *Step) {
	if r.w.Router.Down() {
		return
	}
	r.redial()
	r.w.Settle()
	r.restartIfFenced()
	r.redial()
	r.w.Settle()
	n := int(s.Roll>>20) % len(r.w.Servers)
	r.hold(n, s.Millis)
	r.markUnhealthy(n)
	r.w.Servers[n].Unplugged = true
	r.w.Servers[n].HangUp()
	r.readKeys(int(s.Roll>>16) % r.p.Clients)
	r.w.Settle()
}

// readKeys has a client read every key.
func (r *run) readKeys(client int) {
	for i := range r.p.Keys {
		k := &r.p.Keys[i]
		r.sendCall(&oracle.Call{Client: client, Key: i, In: step.Input{Cmd: command.Get, DB: k.DB, Key: k.Name}})
	}
}

// writeKeys has one client set, delete or increment every key. Values start with prefix.
func (r *run) writeKeys(s *Step, name string) {
	for i := range r.p.Keys {
		k := &r.p.Keys[i]
		in := step.Input{Cmd: command.Set, DB: k.DB, Key: k.Name, Value: fmt.Appendf(nil, "%s%d.", name, s.Roll)}
		switch roll := s.Roll >> (i % 8); {
		case roll%4 == 0:
			in.Cmd, in.Value = command.Del, nil
		case k.Class == counter:
			in.Cmd, in.Value, in.N = command.IncrBy, nil, 1
		}
		r.sendCall(&oracle.Call{Client: int(s.Roll>>16) % r.p.Clients, Key: i, In: in})
	}
}

func (r *run) redial() {
	for _, srv := range r.w.Servers {
		srv.TryAgain()
	}
}

// startRouter starts a stopped router, with adoption if its volume is stale.
func (r *run) startRouter() { r.startCore("router starts", r.w.Router.Start) }

// startCore calls begin to start a new core, unless it would have to adopt without a witness.
func (r *run) startCore(hint string, begin func() error) {
	k := &r.volume
	if k.adopting && !k.healing && !r.hasWitness() {
		return
	}
	r.tracef("%s", hint)
	r.w.Config.Adopt, r.w.Config.GiveUp = k.adopting || r.p.AdoptStays, k.givenUp
	r.rotateDurability()
	r.must(begin())
}

// onAdopted ends the period of allowed loss. From now on each key must have its newest surviving record.
func (r *run) onAdopted(kind step.EventKind) {
	k := &r.volume
	if !k.adopting {
		return
	}
	if kind == step.EventAdopted {
		if k.lost {
			r.cover(stateLostAdopted)
		} else {
			r.cover(stateOlderAdopted)
		}
		if k.givenUp != 0 {
			r.cover(stateGivenUp)
		}
	}
	k.adopting, k.backup, k.givenUp = false, nil, 0
	r.resolveAllowedLosses()
}

// restartIfFenced acts as the operator: it restarts a router that refuses to serve, and wipes any server
// that joined the new cluster of an empty volume.
func (r *run) restartIfFenced() {
	rt := r.w.Router
	if st := rt.Standing(); st.Asking && st.Conflict {
		for _, srv := range r.w.Servers {
			if srv.Alive() {
				if id, _ := srv.Knowledge(); id.Cluster != originalCluster && !id.Cluster.IsZero() {
					srv.Kill()
					srv.Wipe()
					r.must(srv.Start())
				}
			}
		}
		r.killRouter(0, 0)
		r.startRouter()
		return
	}
	if rt.Standing().Fenced != sessions.Unfenced {
		r.tracef("the router that must not serve is started again")
		r.killRouter(0, 0)
		r.startRouter()
	}
}
