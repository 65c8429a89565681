package campaign

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"strings"

	"github.com/zeebo/xxh3"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/command/script"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/fault"
	"github.com/distributedstorage/ds/internal/kv/wire"
	"github.com/distributedstorage/ds/internal/test/sim"
	"github.com/distributedstorage/ds/internal/test/sim/oracle"
)

// joint are a few keys on which clients run every command that there is: alone, in transactions and
// in scripts. Whatever died meanwhile, the answers must be those of commands that ran one after the
// other, each of them whole.
//
// What nobody knows the outcome of makes a history hard to judge. So after a few such commands a new
// one begins, with the same keys in other databases.
type joint struct {
	draws   jointDrawer
	history []*oracle.Joints
	doubts  int // calls of unknown outcome in the last of them
	pending map[uint64]*jointCall
	clients [jointClients]jointClient
	spoilt  bool // something was lost that may have been
}

type jointCall struct {
	*oracle.Joint
	client int
}

type jointClient struct {
	asks    bool        // its last call is under way
	watches bool        // keys, for its next transaction
	at      *sim.Router // the router of its last call
}

const (
	jointClients = 3
	jointOneIn   = 9 // how often a step is followed by such calls
	jointDoubts  = 3 // calls of unknown outcome, after which a history ends
	jointCalls   = 60
)

// jointDB is the first database that such keys are in. Each history has two.
const (
	jointDB   kv.DB = 6
	histories       = (sim.Databases - int(jointDB)) / 2
)

func (r *run) beginJoint() {
	r.joint = joint{
		draws:   jointDrawer{rng: rand.New(rand.NewPCG(r.p.Seed, 77))},
		pending: map[uint64]*jointCall{}, spoilt: r.p.Config.Durability != wire.DurabilityAlways,
	}
	r.joint.turn(r.history.MaxValue)
}

// turn begins a history of other keys.
func (j *joint) turn(maxValue int) {
	j.history, j.doubts = append(j.history, &oracle.Joints{MaxValue: maxValue}), 0
	j.draws.first = jointDB + 2*kv.DB(len(j.history)-1)
}

// askJoint has clients ask for something, now and then. Mostly several ask at once, so that one waits for
// the keys of another.
func (r *run) askJoint() {
	j := &r.joint
	if j.draws.rng.IntN(jointOneIn) != 0 {
		return
	}
	for r.askOneJoint() && j.draws.rng.IntN(4) > 0 {
	}
}

// askOneJoint reports whether a client has asked.
func (r *run) askOneJoint() bool {
	j := &r.joint
	if j.spoilt || r.trio == nil && !r.w.Router.Up() {
		return false
	}
	client := j.draws.rng.IntN(jointClients)
	rt := r.routerForJoint(&j.clients[client])
	if j.clients[client].asks || rt == nil || !rt.Accepts() || !r.turnJoint() {
		return false
	}
	c := j.draws.request(&j.clients[client].watches)
	r.w.As(rt, func() { r.sendJoint(j.history[len(j.history)-1], client, c) })
	return true
}

// turnJoint begins a new history if the last one is over, and reports whether there is one.
func (r *run) turnJoint() bool {
	j := &r.joint
	if j.doubts >= jointDoubts || len(j.history[len(j.history)-1].Calls) >= jointCalls {
		if len(j.history) == histories {
			return false
		}
		j.turn(r.history.MaxValue)
	}
	return true
}

func (r *run) sendJoint(to *oracle.Joints, client int, c *oracle.Joint) {
	r.tag++
	r.clock++
	c.In.Kind, c.In.Conn, c.In.Tag = step.InRequest, step.ConnID(math.MaxUint32-client), r.tag
	c.Began, c.Ended = r.clock, math.MaxInt64
	to.Calls = append(to.Calls, c)
	r.joint.pending[r.tag], r.joint.clients[client].asks = &jointCall{c, client}, true
	r.joint.clients[client].at = r.w.Router
	r.notef("client %d of the joint keys: %s", client, c)
	r.w.Router.Request(c.In)
}

// jointAnswered takes the answer to such a call.
func (r *run) jointAnswered(rp *step.Reply, b []byte) bool {
	j := &r.joint
	c := j.pending[rp.Tag]
	if c == nil {
		return false
	}
	delete(j.pending, rp.Tag)
	r.clock++
	switch j.clients[c.client].asks = false; {
	case rp.Code != step.ReplyFault:
		c.Ended, c.Answer = r.clock, oracle.Answered(rp, b)
	case rp.Fault == fault.Unknown:
		c.Unknown = true
		j.doubts++
	default:
		c.Nothing = true
	}
	r.notef("%s", c)
	return true
}

// orphanJoint ends the calls that died with the router, and their clients' connections.
func (r *run) orphanJoint() { r.orphanJointAt(r.w.Router) }

// orphanJointAt does so for one of several cores.
func (r *run) orphanJointAt(rt *sim.Router) {
	j := &r.joint
	for tag, c := range j.pending { //lint:order each ends alike
		if j.clients[c.client].at == rt {
			c.Unknown = true
			j.doubts++
			delete(j.pending, tag)
		}
	}
	for i := range j.clients {
		if j.clients[i].at == rt {
			j.clients[i] = jointClient{}
		}
	}
}

// judgeJoint reads all the keys once more, and demands that everything fits.
func (r *run) judgeJoint() {
	if r.joint.spoilt {
		return
	}
	for i, h := range r.joint.history {
		var all step.Statement
		all.Cmd = command.MGet
		for n := range 2 * jointKeys {
			all.Keys, all.DBs = append(all.Keys, jointKey(n/2)), append(all.DBs, jointDB+kv.DB(2*i+n%2))
		}
		all.Args = make([]command.Args, len(all.Keys))
		r.sendJoint(h, 0, &oracle.Joint{Text: "what is left", In: step.Input{Op: step.OpMultiKey, Statements: []step.Statement{all}}})
		r.w.Settle()
		if err := h.Fit(); err != nil {
			r.failf("ONESTEP", "", "%v", err)
			r.out.Failure.Unjudged = errors.Is(err, oracle.ErrTooHard)
			return
		}
	}
}

// jointKeys is how many keys there are in each database.
const jointKeys = 3

func jointKey(n int) []byte { return fmt.Appendf(nil, "joint%d", n) }

// jointDrawer draws what is asked of the keys.
type jointDrawer struct {
	rng    *rand.Rand
	first  kv.DB // of the two databases
	values int   // drawn so far

	expiries int // drawn so far
}

// request draws a command, a transaction or a script. watches tells whether the client watches keys.
func (d *jointDrawer) request(watches *bool) *oracle.Joint {
	c := &oracle.Joint{In: step.Input{Op: step.OpMultiKey}}
	in := &c.In
	switch d.rng.IntN(8) {
	case 0:
		in.Op, in.DB = step.OpFlush, d.db()
		c.Text = fmt.Sprintf("%d:flushdb", in.DB)
		if d.rng.IntN(4) == 0 {
			return c
		}
		in.Op, in.Found, *watches, c.Text = step.OpExec, *watches, false, "exec"
		for range 1 + d.rng.IntN(3) {
			p, _, text := d.part(false)
			if d.rng.IntN(20) == 0 {
				p, text = step.Statement{DB: in.DB}, fmt.Sprintf(" %d:flushdb", in.DB)
			}
			in.Statements = append(in.Statements, p)
			c.Text += text
		}
	case 1:
		p, text := d.script()
		in.Statements, c.Text = []step.Statement{p}, text
	default:
		p, argv, text := d.part(true)
		c.Text = text
		if p.Cmd == command.Watch {
			p.Args[0].N = 1
			*watches = true
		}
		if one := p.Cmd.All == nil && p.Cmd.LastKey(len(argv)) == p.Cmd.First && p.Cmd.Fold != command.List; !one {
			in.Statements = []step.Statement{p}
			break
		}
		a := &p.Args[0]
		in.Op, in.Cmd, in.DB, in.Key = step.OpCommand, p.Cmd, p.DBs[0], p.Keys[0]
		in.Flags, in.N, in.M, in.Value, in.Refusal = a.Flags, a.N, a.M, a.Value, a.Refusal
	}
	return c
}

func (d *jointDrawer) db() kv.DB { return d.first + kv.DB(d.rng.IntN(8)/7) }

// part draws a command with arguments that it takes.
func (d *jointDrawer) part(alone bool) (step.Statement, [][]byte, string) {
	for {
		do, argv := d.words()
		var a command.Args
		if do == command.Watch && !alone || do.Read(argv, &a, sim.Databases) != "" {
			continue
		}
		db := d.db()
		if p, text := step.NewStatement(do, argv, &a, db); text == "" {
			return p, argv, fmt.Sprintf(" %d:%s", db, bytes.Join(argv, []byte(" ")))
		}
	}
}

// runAll is a script that runs the commands in ARGV. Before each stands how many words it has.
var runAll, _ = script.Compile([]byte(`
local answers, at = {}, 1
while at < #ARGV do
	local to = at + ARGV[at]
	answers[#answers + 1] = redis.pcall(unpack(ARGV, at + 1, to))
	at = to + 1
end
return answers`))

func (d *jointDrawer) script() (p step.Statement, text string) {
	call := &script.Call{Script: runAll, DB: d.db(), Limits: script.DefaultLimits}
	for range 1 + d.rng.IntN(3) {
		_, argv := d.words()
		if d.rng.IntN(20) == 0 {
			argv = [][]byte{[]byte("flushdb")}
		}
		call.Args = append(call.Args, fmt.Sprint(len(argv)))
		for _, w := range argv {
			call.Args = append(call.Args, string(w))
		}
	}
	if d.rng.IntN(2) == 0 { // else it declares none
		p.Keys, p.DBs = [][]byte{d.key()}, []kv.DB{call.DB}
	}
	p.Script = call
	return p, fmt.Sprintf("eval %d:%q", call.DB, call.Args)
}

// words draws a command. Some are drawn more often: they show best what others have left undone.
func (d *jointDrawer) words() (*command.Command, [][]byte) {
	do := command.Table[d.rng.IntN(len(command.Table))]
	if do == command.IdleTime {
		do = command.Type // that answer would depend on when it was asked for
	}
	switch d.rng.IntN(6) {
	case 0, 1:
		do = pick(d.rng, command.MSet, command.MGet, command.MGet, command.Del)
	}
	argv := bytes.Split([]byte(do.Name), []byte("|"))
	return do, d.arguments(do.Args, argv)
}

// arguments draws what the syntax of a command allows.
func (d *jointDrawer) arguments(list []command.Arg, argv [][]byte) [][]byte {
	for i := range list {
		a := &list[i]
		if a.Has("optional") && d.rng.IntN(2) == 0 {
			continue
		}
		times := 1
		if a.Has("multiple") {
			times = 1 + d.rng.IntN(jointKeys)
		}
		for n := range times {
			if a.Token != "" && (n == 0 || a.Has("multiple_token")) {
				argv = append(argv, []byte(a.Token))
			}
			switch a.Type {
			case "pure-token":
			case "oneof":
				one := d.rng.IntN(len(a.Of))
				argv = d.arguments(a.Of[one:one+1], argv)
			case "block":
				argv = d.arguments(a.Of, argv)
			case "key":
				argv = append(argv, d.key())
			default:
				argv = append(argv, []byte(d.word(a)))
			}
		}
	}
	return argv
}

func (d *jointDrawer) key() []byte { return jointKey(d.rng.IntN(jointKeys)) }

// word draws an argument. Expiries are past or far from each other: when a command runs must not
// matter.
func (d *jointDrawer) word(a *command.Arg) string {
	choose := func(from ...string) string { return pick(d.rng, from...) }
	switch name := a.Name; {
	case strings.HasSuffix(name, "db"):
		return fmt.Sprint(d.db())
	case strings.HasSuffix(name, "seconds"):
		if d.rng.IntN(6) == 0 {
			return choose("-1", "0")
		}
		d.expiries++ // each is another one: GT and LT compare them
		millis := oracle.FarMillis * int64(1+d.expiries%400)
		if a.Type == "unix-time" {
			millis += oracle.FarMillis / 2
		}
		if !strings.HasSuffix(name, "milliseconds") {
			millis /= 1000
		}
		return fmt.Sprint(millis)
	case name == "encoding":
		return choose("u1", "u8", "i5", "i16")
	case name == "operation":
		return choose("and", "or", "xor", "not")
	case strings.HasSuffix(name, "digest"):
		return fmt.Sprintf("%016x", xxh3.HashString(d.value()))
	case a.Type == "integer":
		return choose("0", "1", "1", "2", "7", "20", "-1", "-3")
	case a.Type == "double":
		return choose("0.5", "-3", "1e2")
	}
	return d.value()
}

// value is mostly new, else a number or one of the last.
func (d *jointDrawer) value() string {
	switch d.rng.IntN(6) {
	case 0:
		return fmt.Sprint(d.rng.IntN(50))
	case 1:
		return fmt.Sprintf("j%d.", d.values-d.rng.IntN(4))
	}
	d.values++
	return fmt.Sprintf("j%d.", d.values)
}
