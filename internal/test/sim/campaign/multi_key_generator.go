package campaign

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/command/script"
	"github.com/distributedstorage/ds/internal/command/spec"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/frontend/resp"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/test/sim"
	"github.com/distributedstorage/ds/internal/test/sim/oracle"
	"github.com/zeebo/xxh3"
)

// commandGenerator generates random requests from the syntax in the command table.
type commandGenerator struct {
	rng    *rand.Rand
	first  kv.DB // the first of the two databases
	values int   // values generated so far

	expiries int // expiries generated so far
}

// drawRequest generates a command, a transaction or a script. It reads and updates the client's WATCH state
// in watches.
func (d *commandGenerator) drawRequest(watches *bool) *oracle.MultiKeyCall {
	c := &oracle.MultiKeyCall{In: step.Input{Op: step.OpMultiKey}}
	in := &c.In
	switch d.rng.IntN(8) {
	case 0:
		in.Op, in.DB = step.OpFlush, d.drawDB()
		c.Text = fmt.Sprintf("%d:flushdb", in.DB)
		if d.rng.IntN(4) == 0 {
			in.Gated = true // the other flushes may overtake requests, as one in a transaction does
			return c
		}
		in.Op, in.Watched, *watches, c.Text = step.OpExec, *watches, false, "exec"
		for range 1 + d.rng.IntN(3) {
			p, _, text := d.drawStatement(false)
			if d.rng.IntN(20) == 0 {
				p, text = step.Statement{DB: in.DB}, fmt.Sprintf(" %d:flushdb", in.DB)
			}
			in.Statements = append(in.Statements, p)
			c.Text += text
		}
	case 1:
		p, text := d.drawScript()
		in.Statements, c.Text = []step.Statement{p}, text
	default:
		p, argv, text := d.drawStatement(true)
		c.Text = text
		if p.Cmd == command.Watch {
			p.Args[0].N = 1
			*watches = true
		}
		if one := p.Cmd.RunAll == nil && p.Cmd.LastKey(len(argv)) == p.Cmd.First && p.Cmd.Fold != command.List; !one {
			in.Statements = []step.Statement{p}
			break
		}
		a := &p.Args[0]
		in.Op, in.Cmd, in.DB, in.Key = step.OpCommand, p.Cmd, p.DBs[0], p.Keys[0]
		in.Args = *a
	}
	return c
}

func (d *commandGenerator) drawDB() kv.DB { return d.first + kv.DB(d.rng.IntN(8)/7) }

// drawStatement generates a command with valid arguments. It returns the statement, its argv and its text
// for the trace. WATCH is generated only if alone is set.
func (d *commandGenerator) drawStatement(alone bool) (step.Statement, [][]byte, string) {
	for {
		do, argv := d.drawCommand()
		var a command.Args
		if do == command.Watch && !alone || do.ParseArgs(argv, &a, sim.Databases) != "" {
			continue
		}
		db := d.drawDB()
		return step.NewStatement(do, argv, &a, db), argv, fmt.Sprintf(" %d:%s", db, bytes.Join(argv, []byte(" ")))
	}
}

// runAll is a script that runs the commands in ARGV. Each is preceded by its number of words.
var runAll, _ = script.Compile([]byte(`
local answers, at = {}, 1
while at < #ARGV do
	local to = at + ARGV[at]
	answers[#answers + 1] = redis.pcall(unpack(ARGV, at + 1, to))
	at = to + 1
end
return answers`))

func (d *commandGenerator) drawScript() (p step.Statement, text string) {
	call := &script.Call{Script: runAll, Host: resp.NewScriptHost(sim.Databases), DB: d.drawDB(), Limits: script.DefaultLimits}
	for range 1 + d.rng.IntN(3) {
		_, argv := d.drawCommand()
		if d.rng.IntN(20) == 0 {
			argv = [][]byte{[]byte("flushdb")}
		}
		call.Args = append(call.Args, fmt.Sprint(len(argv)))
		for _, w := range argv {
			call.Args = append(call.Args, string(w))
		}
	}
	if d.rng.IntN(2) == 0 { // otherwise the script declares no keys
		p.Keys, p.DBs = [][]byte{d.drawKey()}, []kv.DB{call.DB}
	}
	p.Script = call
	return p, fmt.Sprintf("eval %d:%q", call.DB, call.Args)
}

// stringCommands are the commands that drawCommand draws from: all but those of collections and
// HyperLogLog.
var stringCommands = slices.DeleteFunc(slices.Clone(command.Table), func(c *command.Command) bool {
	return c.OnCollection() || c.Group == "hyperloglog"
})

// drawCommand generates a command and its argv. It favors MSET, MGET and DEL, which best expose partial
// effects.
func (d *commandGenerator) drawCommand() (*command.Command, [][]byte) {
	do := stringCommands[d.rng.IntN(len(stringCommands))]
	if do == command.IdleTime || do == command.Stamp {
		do = command.Type // its reply would depend on timing
	}
	switch d.rng.IntN(6) {
	case 0, 1:
		do = pick(d.rng, command.MSet, command.MGet, command.MGet, command.Del)
	}
	argv := bytes.Split([]byte(do.Name), []byte("|"))
	if do == command.MSetEX { // numkeys must match
		argv = d.drawArguments(do.Args[:2], argv)
		argv[1] = fmt.Append(nil, len(argv)/2-1)
		return do, d.drawArguments(do.Args[2:], argv)
	}
	return do, d.drawArguments(do.Args, argv)
}

// drawArguments appends random arguments that match the syntax in list to argv.
func (d *commandGenerator) drawArguments(list []spec.Arg, argv [][]byte) [][]byte {
	for i := range list {
		a := &list[i]
		if a.Has("optional") && d.rng.IntN(2) == 0 {
			continue
		}
		times := 1
		if a.Has("multiple") {
			times = 1 + d.rng.IntN(multiKeyCount)
		}
		for n := range times {
			if a.Token != "" && (n == 0 || a.Has("multiple_token")) {
				argv = append(argv, []byte(a.Token))
			}
			switch a.Type {
			case "pure-token":
			case "oneof":
				one := d.rng.IntN(len(a.Of))
				argv = d.drawArguments(a.Of[one:one+1], argv)
			case "block":
				argv = d.drawArguments(a.Of, argv)
			case "key":
				argv = append(argv, d.drawKey())
			default:
				argv = append(argv, []byte(d.drawArgument(a)))
			}
		}
	}
	return argv
}

func (d *commandGenerator) drawKey() []byte { return multiKeyName(d.rng.IntN(multiKeyCount)) }

// drawArgument generates one argument. Expiries are in the past or far apart, so that the result does not
// depend on when a command runs.
func (d *commandGenerator) drawArgument(a *spec.Arg) string {
	choose := func(from ...string) string { return pick(d.rng, from...) }
	switch name := a.Name; {
	case strings.HasSuffix(name, "db"):
		return fmt.Sprint(d.drawDB())
	case strings.HasSuffix(name, "seconds"):
		if d.rng.IntN(6) == 0 {
			return choose("-1", "0")
		}
		d.expiries++ // all differ, because GT and LT compare them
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
		return fmt.Sprintf("%016x", xxh3.HashString(d.drawValue()))
	case a.Type == "integer":
		return choose("0", "1", "1", "2", "7", "20", "-1", "-3")
	case a.Type == "double":
		return choose("0.5", "-3", "1e2")
	}
	return d.drawValue()
}

// drawValue usually returns a new value, and otherwise a number or a recent value.
func (d *commandGenerator) drawValue() string {
	switch d.rng.IntN(6) {
	case 0:
		return fmt.Sprint(d.rng.IntN(50))
	case 1:
		return fmt.Sprintf("j%d.", d.values-d.rng.IntN(4))
	}
	d.values++
	return fmt.Sprintf("j%d.", d.values)
}
