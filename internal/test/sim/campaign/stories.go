package campaign

import (
	"math/rand/v2"
	"slices"
	"strconv"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv/placement"
	"github.com/distributedstorage/ds/internal/kv/wire"
	"github.com/distributedstorage/ds/internal/test/sim"
	"github.com/distributedstorage/ds/internal/test/sim/oracle"
)

// A story is a step in which several things happen to one key in an order that chance hardly ever
// finds: each is the shortest history in which a client would notice that some rule is broken. They
// begin with everything up, and leave behind whatever they leave behind.
var stories []faultSpec

func init() {
	stories = []faultSpec{
		{"copies take turns in being away", []faultClass{rowKill, rowBuffer, rowPartition}, 4, tell((*storyRun).turns)},
		{"a volume that forgot is asked alone", []faultClass{rowWiped}, 2, tell((*storyRun).forgetful)},
		{"two volumes that forgot agree", []faultClass{rowWiped}, 4, tell((*storyRun).agreement)},
		{"a delete is lost on its way, and its copy asked alone", []faultClass{rowDelete, rowPartition}, 2, tell((*storyRun).lostDelete)},
		{"what was read was not synced, and the power goes", []faultClass{rowPower}, 2, tell((*storyRun).unsynced)},
		{"bits flip in what a note would pay", []faultClass{rowTorn}, 3, tell((*storyRun).rottenDebt)},
		{"an answer comes late, under a newer write", []faultClass{rowFrames, rowSlow}, 2, tell((*storyRun).lateReply)},
		{"a write misses a copy under a comparison", []faultClass{rowSlow, rowFrames}, 5, tell((*storyRun).noteUnderComparison)},
		{"another router wrote before", []faultClass{rowClocks}, 2, tell((*storyRun).wroteBefore)},
		{"a write reached one copy, and the router dies", []faultClass{rowRouter, rowPower}, 5, tell((*storyRun).loneWrite)},
		{"a value is computed without a copy that has another, and two routers die", []faultClass{rowRouter, rowPower}, 4, tell((*storyRun).blindly)},
		{"a read writes back what is replaced meanwhile", []faultClass{rowRouter, rowPartition}, 4, tell((*storyRun).writtenBack)},
		{"a small value is lost before a large one", []faultClass{rowFrames}, 2, tell((*storyRun).smallLost)},
		{"the end of a note is not on the disk, and the router dies", []faultClass{rowRouter, rowPower}, 2, tell((*storyRun).endedNote)},
		{"a backup from before a payment is restored, and the router dies", []faultClass{rowWiped, rowRouter}, 2, tell((*storyRun).paidBackup)},
		{"who holds what another is owed is wiped, and the router dies", []faultClass{rowWiped, rowRouter}, 2, tell((*storyRun).wipedHolder)},
		{"a copy confirms a write and loses it with its volume", []faultClass{rowWiped, rowPower}, 2, tell((*storyRun).confirmedThenGone)},
		{"who alone has a write under way is wiped", []faultClass{rowWiped, rowRouter}, 3, tell((*storyRun).wipedUnderWrite)},
		{"what a note would pay has expired, and nobody holds it", []faultClass{rowWiped, rowDelete}, 4, tell((*storyRun).expiredDebt)},
		{"a key was answered as expired, the router dies, and the clock is set back", []faultClass{rowClocks, rowDelete}, 3, tell((*storyRun).expiredBefore)},
		{"an older write is missed under a newer one", []faultClass{rowSlow, rowRouter}, 6, tell((*storyRun).overtaken)},
		{"copies are equal that lack what only the journal has", []faultClass{rowWiped, rowBuffer}, 8, tell((*storyRun).onlyJournal)},
		{"copies are equal that lack what a router had under way", []faultClass{rowRouter, rowBuffer}, 3, tell((*storyRun).onlyJournalKnows)},
		{"the router's journal is lost, and with it what servers know", []faultClass{rowJournal, rowDelete, rowClocks}, 6, tell((*storyRun).onlyServersKnow)},
		{"a server goes without a word, and comes back empty", []faultClass{rowPower, rowWiped}, 2, tell((*storyRun).silent)},
		{"the lanes to the copies are full", []faultClass{rowSlow}, 8, tell((*storyRun).fullLane)},
		{"a note collapses under an older write", []faultClass{rowSlow}, 10, tell((*storyRun).collapseUnderWrite)},
		{"all disks hang, and more is written than may wait", []faultClass{rowDisk}, 4, tell((*storyRun).hungDisks)},
		{"the router stands still while answers wait", []faultClass{rowPause}, 1, tell((*storyRun).pausedRouter)},
		{"a pipeline comes after a long silence", []faultClass{rowClients}, 1, tell((*storyRun).idlePipeline)},
		{"a key is asked for, and paid before all have answered", []faultClass{rowBuffer}, 4, tell((*storyRun).paidWhileAsked)},
		{"a delete is forgotten over a note that a restart brings back", []faultClass{rowRouter, rowDelete}, 3, tell((*storyRun).forgottenUnderNote)},
		{"who has forgotten a delete is away, and notes collapse", []faultClass{rowBuffer, rowDelete}, 6, tell((*storyRun).lastToKnow)},
		{"a delete is forgotten while an older record is on its way in a page", []faultClass{rowWiped, rowDelete}, 8, tell((*storyRun).filledLate)},
		{"a step over several keys reaches some servers, and the router dies", []faultClass{rowRouter, rowPower}, 0, tell((*storyRun).halfSent)},
		{"a mark is made under a comparison", []faultClass{rowSlow, rowFrames}, 0, tell((*storyRun).markUnderComparison)},
		{"a copy is paid that has no room", []faultClass{rowDisk}, 0, tell((*storyRun).paidWithoutRoom)},
		{"of one value a copy is damaged, and another one gone", []faultClass{rowTorn, rowWiped}, 0, tell((*storyRun).rottenBesideWiped)},
		{"a throng around one key", []faultClass{rowFrames, rowKill, rowPower}, 6, tell((*storyRun).throng)},
	}
}

// fits tells which runs are for a story: it could not come about in others.
var fits = map[string]func(*Params) bool{
	"two volumes that forgot agree":            func(p *Params) bool { return p.Duplication >= 2 },
	"a write misses a copy under a comparison": answersLate,
	"a mark is made under a comparison":        func(p *Params) bool { return answersLate(p) && p.Config.TableBudget < 1000 },
	"what a note would pay has expired, and nobody holds it": func(p *Params) bool {
		return p.Duplication >= 1 && p.Config.TableBudget > 1000 && slices.ContainsFunc(p.Keys, func(k Key) bool { return k.Class == fleeting })
	},
	"an older write is missed under a newer one": func(p *Params) bool {
		return p.Duplication >= 1 && p.Config.DeadlineMillis >= 300 && p.Config.SlowMisses > 1
	},
	"who alone has a write under way is wiped": func(p *Params) bool { return p.Duplication >= 1 && p.Config.JournalBudget <= 1000 },
	"copies are equal that lack what only the journal has": func(p *Params) bool {
		return p.Duplication >= 1 && p.Config.JournalBudget > 1000
	},
	"copies are equal that lack what a router had under way":                   func(p *Params) bool { return p.Duplication >= 1 },
	"the router's journal is lost, and with it what servers know":              func(p *Params) bool { return p.Volumes && p.Duplication >= 1 },
	"the lanes to the copies are full":                                         fewOperations,
	"a value is computed without a copy that has another, and two routers die": func(p *Params) bool { return p.Duplication >= 1 },
	"a read writes back what is replaced meanwhile": func(p *Params) bool {
		return p.Duplication >= 1 && p.Config.DeadlineMillis > 3*step.TickInterval
	},
	"a small value is lost before a large one": func(p *Params) bool {
		return slices.Max(p.ValueBytes) > wire.LargeValue && p.Config.MaxValue > 2*wire.LargeValue
	},
	"a note collapses under an older write": func(p *Params) bool {
		return p.Duplication >= 1 && p.Config.TableBudget < 1000 && fewOperations(p)
	},
	"all disks hang, and more is written than may wait": func(p *Params) bool {
		return p.Config.BufferCap <= 5000 && p.Config.MaxValue >= 2*p.Config.BufferCap
	},
	"who holds what another is owed is wiped, and the router dies": func(p *Params) bool {
		return p.Duplication >= 1 && p.Config.JournalBudget > 1000
	},
	"a copy is paid that has no room":                      func(p *Params) bool { return p.Duplication >= 1 && p.Config.PageNotes == 1 },
	"of one value a copy is damaged, and another one gone": func(p *Params) bool { return p.Duplication >= 1 },
	"a key is asked for, and paid before all have answered": func(p *Params) bool {
		return p.Duplication >= 1 && p.Config.JournalBudget <= 500 && p.generous()
	},
	"a delete is forgotten over a note that a restart brings back": func(p *Params) bool {
		return p.Duplication >= 1 && p.Config.JournalBudget <= 500 && p.Config.ForgetMillis <= 2000
	},
	"who has forgotten a delete is away, and notes collapse": func(p *Params) bool {
		return p.Duplication >= 1 && p.Config.TableBudget <= 1000 && p.Config.ForgetMillis <= 2000 && p.hasNeighbours()
	},
	"a delete is forgotten while an older record is on its way in a page": func(p *Params) bool {
		return p.Duplication >= 2 && p.Config.ForgetMillis+400 <= p.Config.AwayMillis
	},
	"the router stands still while answers wait": func(p *Params) bool {
		return p.Config.HeartbeatMillis+2*(p.Config.DeadlineMillis+100) <= p.Config.AwayMillis // else silence takes them for away
	},
}

// answersLate reports whether a copy may answer after its deadline and still be there.
func answersLate(p *Params) bool {
	return p.Duplication >= 1 && p.Config.DeadlineMillis+4*step.TickInterval <= p.Config.AwayMillis
}

// fewOperations reports whether lanes are soon full.
func fewOperations(p *Params) bool { return p.Config.LaneOperations <= 64 }

// tellStory tells one of those that the run is for.
func (r *run) tellStory(s *Step) {
	var list []faultSpec
	for _, m := range stories {
		if f := fits[m.name]; f == nil || f(r.p.Params) {
			list = append(list, m)
		}
	}
	if s.Category == encore {
		r.happen(targetStory, &list[int(s.Which)%len(list)], s)
		return
	}
	r.inject(targetStory, list, s)
}

const (
	// maxStories is how many a run has at most between its steps.
	maxStories = 6
	// encores is how many each run ends with. They take turns, so that a few runs have told them all.
	encores = 8
)

// drawStories puts stories between the steps.
func (p *Plan) drawStories() {
	rng := p.stream(0x7a1e)
	for range rng.IntN(maxStories + 1) {
		s := Step{Category: story, Which: rng.Uint32(), Server: rng.IntN(p.Servers), Key: rng.IntN(len(p.Keys)), Roll: rng.Uint32()}
		p.List = slices.Insert(p.List, rng.IntN(len(p.List)+1), s)
	}
	rng = p.stream(0xe7c0)
	for i := range encores {
		p.List = append(p.List, Step{
			Category: encore, Which: uint32(p.Seed)*encores + uint32(i), Server: rng.IntN(p.Servers), Key: rng.IntN(len(p.Keys)), Roll: rng.Uint32(),
		})
	}
}

// storyRun is a story under way.
type storyRun struct {
	r      *run
	key    int
	client int
	copies []int // the servers of the key, in the order in which the story uses them
	rng    *rand.Rand
	heads  *rand.Rand // which reads ask for the head only
}

// tell begins a story if everything could be brought up. A story counts as applied if it ran to its end.
func tell(how func(*storyRun) bool) func(*run, *Step) bool {
	return func(r *run, s *Step) bool {
		rng := rand.New(rand.NewPCG(uint64(s.Roll), uint64(s.Which)))
		t := &storyRun{r: r, client: rng.IntN(r.p.Clients), rng: rng, heads: rand.New(rand.NewPCG(uint64(s.Which), uint64(s.Roll)))}
		t.turnTo(s.Key)
		t.trouble()
		if r.volume.adopting || !r.twin.idle() || !t.calm() || r.inside().Moves() {
			return false
		}
		if slices.ContainsFunc(r.p.Keys, func(k Key) bool { return len(r.w.Holders(k.part())) < r.p.Duplication+1 }) {
			return false // it needs as many copies as the run began with
		}
		t.turnTo(s.Key) // they may have moved meanwhile
		applied := how(t)
		t.trouble()
		return applied
	}
}

// trouble tells that nobody can be blamed for what is late or refused: what a story holds up is not
// seen from without.
func (t *storyRun) trouble() {
	for i := range t.r.sick {
		t.r.ails(i)
	}
}

// turnTo makes a key the story's.
func (t *storyRun) turnTo(key int) {
	holders := t.r.w.Holders(t.r.p.Keys[key].part())
	t.key, t.copies = key, t.copies[:0]
	for i, first := 0, t.rng.IntN(len(holders)); i < len(holders); i++ {
		t.copies = append(t.copies, int(holders[(first+i)%len(holders)]))
	}
}

// needs turns to a key of a class if the story's is of another; false if there is none.
func (t *storyRun) needs(c class) bool {
	for i := range t.r.p.Keys {
		if key := (t.key + i) % len(t.r.p.Keys); t.r.p.Keys[key].Class == c {
			t.turnTo(key)
			return true
		}
	}
	return false
}

// calmMillis is how long a story waits for everybody to be up.
const calmMillis = 1500

// calm ends all faults and waits until every server has a session.
func (t *storyRun) calm() bool {
	r := t.r
	r.endFaults()
	r.w.Settle()
	for range calmMillis / step.TickInterval {
		if t.well() {
			return true
		}
		if r.redial(); r.out.Failure != nil {
			return false
		}
		r.w.Pass(step.TickInterval)
	}
	return false
}

// unhindered waits until nothing keeps the story's copies from answering, and what the weather has
// delayed, swapped or damaged has arrived.
func (t *storyRun) unhindered() bool {
	for range calmMillis / step.TickInterval {
		if t.well() {
			return true
		}
		t.r.redial()
		t.pass(step.TickInterval)
	}
	return false
}

// well reports whether nothing keeps the story's copies from answering now.
func (t *storyRun) well() bool {
	return t.present(t.copies...) && !slices.ContainsFunc(t.copies, func(n int) bool { return !t.server(n).Well() })
}

// linked reports whether the servers have a session, and it is not only the router that thinks so.
func (t *storyRun) linked(servers ...int) bool {
	for _, n := range servers {
		if !t.server(n).LinkedTo(t.r.w.Router) {
			return false
		}
	}
	return t.present(servers...)
}

// present reports whether the servers have sessions.
func (t *storyRun) present(servers ...int) bool {
	if !t.r.w.Router.Serves() {
		return false
	}
	return !slices.ContainsFunc(servers, func(n int) bool { return !t.r.inside().Contact(placement.Server(n)).Connected })
}

// pass lets time go by; what the story holds stays held.
func (t *storyRun) pass(millis int64) { t.r.w.Pass(millis) }

func (t *storyRun) server(n int) *sim.Server { return t.r.w.Servers[n] }

// others is the copies without one.
func (t *storyRun) others(but int) (list []int) {
	for _, n := range t.copies {
		if n != but {
			list = append(list, n)
		}
	}
	return list
}

// leave unplugs servers, return plugs them in, starting those that are down, and waits for their
// sessions.
func (t *storyRun) leave(servers ...int) {
	for _, n := range servers {
		t.server(n).Unplugged = true
		t.server(n).HangUp()
	}
	t.r.w.Settle()
}

func (t *storyRun) back(servers ...int) bool {
	for _, n := range servers {
		s := t.server(n)
		if s.Release(); !s.Alive() {
			t.r.must(s.Start())
		}
	}
	t.r.w.Settle()
	for i := 0; i < 20 && !t.present(servers...); i++ {
		t.pass(step.TickInterval)
	}
	return t.present(servers...)
}

// cut takes a server's power away.
func (t *storyRun) cut(n int) { t.r.killServer(&Step{Server: n}, 0) }

// send asks something of the story's key without letting anything happen, do lets it.
func (t *storyRun) send(op *command.Command) *oracle.Call {
	k := &t.r.p.Keys[t.key]
	if op == command.Get {
		op = readOp(t.heads)
	}
	in := step.Input{Cmd: op, DB: k.DB, Key: k.Name}
	if op == command.Set {
		in.Value = t.value()
		if k.Class == counter {
			in.Value = strconv.AppendInt(nil, int64(t.r.tag)*1000+500, 10) // no other call sets it
		}
	}
	return t.ask(in)
}

// fleeting sends a value with a time to live.
func (t *storyRun) fleeting(millis int64) *oracle.Call {
	k := &t.r.p.Keys[t.key]
	return t.ask(step.Input{Cmd: command.Set, DB: k.DB, Key: k.Name, Value: t.value(), Flags: command.PX, N: millis})
}

func (t *storyRun) do(op *command.Command) *oracle.Call {
	c := t.send(op)
	t.r.w.Settle()
	return c
}

// insist asks, and waits for as long as a request may stand at the door.
func (t *storyRun) insist(op *command.Command) {
	if c := t.do(op); c != nil && c.Pending() {
		t.pass(t.r.p.Config.AwayMillis)
	}
}

// upset takes a server's power away, or the router's, and starts it.
func (t *storyRun) upset(n int) {
	switch t.rng.IntN(3) {
	case 0:
		t.r.w.Router.HoldSync = false
		t.restart()
	default:
		if t.server(n).Alive() {
			t.r.killServer(&Step{Server: n}, t.rng.IntN(5))
		} else {
			t.r.must(t.server(n).Start())
		}
	}
}

// done reports whether the call was carried out and answered.
func done(c *oracle.Call) bool { return c != nil && !c.Pending() && !c.Unknown && !c.Nothing }
