package campaign

import (
	"fmt"
	"slices"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/kv/wire"
	"github.com/distributedstorage/ds/internal/test/sim/oracle"
)

// Long scripts, kills and listings in the collection workload. oracle/scripts.go has their statements,
// scripts_program.go runs them, and check_scripts.go checks their refusals.

const (
	scriptsOneIn  = 2 // one run with collections in this many has long scripts
	scriptedOneIn = 4 // one request in this many of such a run is drawn here
)

// largeMark at the end of a string in the model stands for largePadding in the store.
const largeMark = "+"

var largePadding = padding[:wire.LargeValue]

// drawScripts draws the limits of scripts. A script gets one time slice per tick. Many runs have no limit,
// because a refusal would resolve a deadlock.
func (p *Params) drawScripts() {
	rng := p.stream(0x5c21)
	if p.Scripts = rng.IntN(scriptsOneIn) == 0; p.Scripts {
		p.BusyMillis = pick[int64](rng, 0, 0, 60, 400)
		p.Config.ScriptMillis = pick[int64](rng, 0, 0, 200, 1000)
		p.Config.TxnBytes = pick[int64](rng, 1<<20, 4<<20, 512<<20)
	}
}

// sendScripted sends a long script, or a request that interferes with those of other clients.
func (cw *collectionWorkload) sendScripted(h *collectionHistory, client int) {
	g := &cw.generator
	switch n := g.rng.IntN(100); {
	case cw.clients[client].watches == h && n < 70, n < 15:
		cw.send(h, client, asTransaction, cw.drawProgram()...)
	case n < 19:
		cw.scripts.sendKill(cw.clients[client].router, pick(g.rng, command.Eval, command.Function))
	case n < 21:
		cw.send(h, client, asCommand, statement("swapdb"))
	case n < 23:
		listing := pick(g.rng, statement("keys", "*"), statement("dbsize"))
		cw.send(h, client, asScript, statement(g.drawStatement().Argv...), listing)
	case n < 35:
		cw.send(h, client, asCommand, cw.drawOnString())
	default:
		cw.send(h, client, asProgram, cw.drawProgram()...)
	}
}

// drawOnString generates a command on a counter, or on a large string.
func (cw *collectionWorkload) drawOnString() oracle.Statement {
	g := &cw.generator
	s := g.expand(pick(g.rng, "incr $c", "incr $c", "del $c", "get $c", "get $k", "get c2", "type c2", "set c2 $e"))
	if s.Argv[0] == "set" && cw.p.Config.MaxValue > 2*wire.LargeValue {
		s.Argv[2] += largeMark
	}
	return s
}

// drawProgram generates the statements of a script that is usually suspended while it holds keys.
func (cw *collectionWorkload) drawProgram() (list []oracle.Statement) {
	g := &cw.generator
	for range 2 + g.rng.IntN(3) {
		switch n := g.rng.IntN(100); {
		case n < 7:
			list = append(list, g.drawLoop()...)
		case n < 14:
			list = append(list, g.expand(fmt.Sprint("walk $c ", 2+g.rng.IntN(24))))
		case n < 22:
			list = append(list, g.expand(pick(g.rng, "keys", "scan", "dbsize")))
		case n < 32:
			list = append(list, statement("hold", pick(g.rng, "100", "300", "300", "450", "450", "700", "700", "999")))
		case n < 55:
			list = append(list, cw.drawOnString())
		default:
			list = append(list, g.drawStatement())
		}
		if g.rng.IntN(3) == 0 {
			list = append(list, statement("work", pick(g.rng, "30", "110", "110")))
		}
	}
	if g.rng.IntN(20) == 0 {
		list = append(list, statement("spin"))
	}
	return list
}

// drawLoop generates commands on most counters, in a random order.
func (g *collectionGenerator) drawLoop() (list []oracle.Statement) {
	for _, n := range g.rng.Perm(oracle.Counters)[g.rng.IntN(4):] {
		list = append(list, statement(pick(g.rng, "incr", "incr", "get", "del"), oracle.Counter(n)))
	}
	return list
}

// sendPipelined sends a statement of a pipeline, sometimes as a part of a long script.
func (cw *collectionWorkload) sendPipelined(h *collectionHistory, client int, s oracle.Statement) *collectionCall {
	if !cw.drawsScripted() {
		return cw.send(h, client, asCommand, s)
	}
	list := cw.drawProgram()
	return cw.send(h, client, asProgram, slices.Insert(list, cw.generator.rng.IntN(len(list)), s)...)
}

func (cw *collectionWorkload) drawsScripted() bool {
	return cw.p.Scripts && cw.generator.rng.IntN(scriptedOneIn) == 0
}

// raceScripts lets all idle clients contend for keys, memory and the database.
func (cw *collectionWorkload) raceScripts() {
	rng := cw.generator.rng
	for _, client := range rng.Perm(oracle.CollectionClients) {
		if h := cw.currentHistory(); h != nil && cw.mayCall(h, client) {
			cw.sendScripted(h, client)
			cw.w.SettlePartly(rng.IntN(4))
		}
	}
}
