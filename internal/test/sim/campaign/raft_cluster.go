package campaign

import (
	"cmp"
	"math/rand/v2"
	"slices"

	"github.com/distributedstorage/ds/internal/kv/wire"
	"github.com/distributedstorage/ds/internal/test/sim"
	"github.com/distributedstorage/ds/internal/test/sim/oracle"
)

// trioOneIn is how often a seed has three routers. Its clients and its oracle are the same as with one.
const trioOneIn = 3

// memberFaults happen to routers of a group, and to what is around them.
var memberFaults = []faultSpec{
	{"is cut off from the others, and leads on", []faultClass{rowMembers}, 8, onTrio((*sim.Trio).Split)},
	{"stands still while another one leads", []faultClass{rowMembers, rowPause}, 4, onTrio((*sim.Trio).Freeze)},
	{"is replaced unnoticed, and gets reads", []faultClass{rowMembers}, 2, (*run).readAtDeposedLeader},
	{"any set of them is paused for 0.5 to 5 s", []faultClass{rowMemberHealth, rowPause}, 3, (*run).pauseMembers},
	{"its disk hangs", []faultClass{rowMemberHealth}, 3, onTrio((*sim.Trio).HangDisk)},
	{"its disk is slow", []faultClass{rowMemberHealth}, 3, onTrio((*sim.Trio).SlowDisk)},
	{"its disk is full", []faultClass{rowMemberHealth}, 2, (*run).fillMemberDisk},
	{"its link is slow", []faultClass{rowMemberHealth}, 3, onTrio((*sim.Trio).SlowLink)},
	{"its link holds up traffic, one way or both", []faultClass{rowMemberHealth}, 2, onTrio((*sim.Trio).Blackhole)},
	{"its core is stuck", []faultClass{rowMemberHealth}, 1, onTrio((*sim.Trio).BlockCore)},
	{"all reach each other again", []faultClass{rowMembers}, 7, always(func(r *run, _ *Step) { r.trio.Mend() })},
	{"does not reach a server", []faultClass{rowMembers}, 2, onTrio((*sim.Trio).Part)},
	{"hears another one late", []faultClass{rowMembers}, 4, onTrio((*sim.Trio).Deafen)},
	{"is killed, or starts", []faultClass{rowMembers, rowPower}, 4, onTrio((*sim.Trio).Kill)},
	{"hands the lead over", []faultClass{rowMembers}, 2, onTrio((*sim.Trio).HandOver)},
	{"is wiped", []faultClass{rowMemberVolumes}, 4, onTrio((*sim.Trio).Wipe)},
	{"an older copy of its volume is restored", []faultClass{rowMemberVolumes}, 3, onTrio((*sim.Trio).Restore)},
	{"starts on an empty volume, as does another one, by mistake", []faultClass{rowMemberVolumes}, 1, onTrio((*sim.Trio).Unmount)},
	{"loses its power while it votes", []faultClass{rowMembers, rowPower}, 1, onTrio((*sim.Trio).VoteTwice)},
}

func onTrio(fault func(*sim.Trio) bool) func(*run, *Step) bool {
	return func(r *run, _ *Step) bool { return fault(r.trio) }
}

// trioWeights replaces categoryWeights. There are no crumbs: random small events follow every step.
var trioWeights = [categories]int{
	traffic: 100, settle: 2, pass: 4, server: 4, router: 9, network: 2, clocks: 1, clientele: 3, sweep: 1,
}

// maxEvents bounds the random small events after a step.
const maxEvents = 70

// adaptToTrio turns off what is simulated with one router only.
func (p *Params) adaptToTrio() {
	p.Trio, p.Weights, p.Steps = true, trioWeights, 30+p.Steps/3
	p.Engine, p.Journal = engineModel, engineModel
	p.Volumes, p.Rotates, p.AdoptStays = false, false, false
	c := &p.Config
	c.Durability = wire.DurabilityAlways
	c.SilenceMillis = min(c.AwayMillis, max(1000, 2*c.HeartbeatMillis)) // as internal/router/failover sets it
}

// routes records the core that each client is connected to. All pending calls of a client are at that core.
type routes struct {
	rng     *rand.Rand
	clients [oracle.MaxClients]*sim.Router
	forced  *sim.Router // gets all calls; nil: any leader does
	life    int         // of the core that was audited last
}

// bootTrio starts the members and the servers, and waits for the first leader.
func (r *run) bootTrio() {
	r.trio = sim.NewTrio(r.w, r.p.Seed)
	r.trio.OnReply, r.trio.OnCoreEnd = r.trioReply, r.coreEnded
	r.prober.pending = map[uint64]bool{}
	r.routes.rng = r.p.stream(0x3)
	r.trio.StartMembers()
	r.startServers()
	for waited := int64(0); !r.trio.InSync(); waited += 100 {
		if r.w.Pass(100); waited > convergeMillis {
			r.failf("LIVE", "", "the group is not founded: %s", r.trio)
			return
		}
	}
}

// trioStep runs a step, and then random small events.
func (r *run) trioStep(i int, s *Step) {
	r.trio.Draw(uint64(s.Which), uint64(s.Roll))
	r.routes.rng = rand.New(rand.NewPCG(uint64(s.Roll), uint64(s.Which)))
	r.step(i, s)
	if rt := r.trio.AnyLeader(); rt != nil {
		r.w.As(rt, func() { r.move(s) })
	}
	r.askJoint()
	r.trio.Act(r.routes.rng.IntN(maxEvents))
}

// trioServerFault injects a fault that destroys no data, or starts a server that is down. The preconditions
// of the other faults need to know the one valid journal.
func (r *run) trioServerFault(s *Step) {
	if srv := r.w.Servers[s.Server]; !srv.Alive() {
		r.must(srv.Start())
		return
	}
	harmless := func(w faultClass) bool { return w == rowKill || w == rowPower || w == rowPause || w == rowDisk }
	list := slices.DeleteFunc(slices.Clone(serverFaults), func(m faultSpec) bool { return !slices.ContainsFunc(m.rows, harmless) })
	r.inject(targetServer, list, s)
}

// routerFor returns the router that gets a client's next call, or nil. With three routers that is any
// leader. A client with pending calls mostly keeps its connection; sometimes it times out and reconnects.
func (r *run) routerFor(client int) *sim.Router {
	if r.trio == nil {
		return r.w.Router
	}
	at, next := &r.routes.clients[client], cmp.Or(r.routes.forced, r.trio.AnyLeader())
	if next != nil && next != *at && r.hasPending(client) {
		if r.routes.forced == nil && r.routes.rng.IntN(4) > 0 {
			return *at
		}
		r.vanish(client)
	}
	if next != nil {
		*at = next
	}
	return next
}

func (r *run) hasPending(client int) bool {
	for _, c := range r.pending { //lint:order any one suffices
		if c.Client == client {
			return true
		}
	}
	return false
}

// routerForJoint is routerFor for a client of the joint keys. WATCH binds it to its core.
func (r *run) routerForJoint(c *jointClient) *sim.Router {
	switch {
	case r.trio == nil:
		return r.w.Router
	case c.watches:
		return c.at
	}
	return r.trio.AnyLeader()
}

// coreEnded ends the calls at the core that is being discarded: their outcome is unknown.
func (r *run) coreEnded() {
	rt := r.w.Router
	r.noteApart()
	for _, c := range r.pending { //lint:order each ends alike
		if r.routes.clients[c.Client] == rt {
			r.orphanCall(c)
		}
	}
	r.orphanJointAt(rt)
}

// auditTrio prepares the audit of the newest core, and audits the others.
func (r *run) auditTrio() {
	r.trio.Act(0) // a fault may have changed which core is the newest
	if life := r.w.Router.Life(); life != r.routes.life {
		r.routes.life, r.alone = life, 0
	}
	for _, rt := range r.trio.Cores() {
		if rt == r.w.Router {
			continue
		}
		if err := rt.Audit(); err != nil {
			r.failf("BOUNDED", "", "%v", err)
		}
	}
}

// countTrio notes what the history came to.
func (r *run) countTrio() {
	c := &r.trio.Counts
	r.out.Trio = true
	for s, n := range map[state]int{
		stateTwoCores: c.Both, stateTakeover: c.Takeovers, stateMemberWiped: c.Wiped, stateMemberRefused: c.Refused,
		stateStepDown: c.StepDowns, stateSnapshot: c.Snapshots,
	} {
		r.out.Seen[s] = uint32(n)
	}
}
