package campaign

import (
	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/test/sim"
)

// Scenarios in which a router crash leaves a write on one replica, with no hint for the others.

// writeAndCrash writes to all replicas except rest, and kills the router before it syncs the hints. It
// returns false if the router may not crash.
func (t *scenario) writeAndCrash(rest []int) bool {
	t.unplug(rest...)
	t.r.w.Router.HoldSync = true
	t.do(command.Set)
	return t.killRouter()
}

// unrecordedWrite leaves a write on one replica with no hint for the others, because the router died.
func unrecordedWrite(t *scenario) bool {
	t.selectClass(register)
	n, rest := t.replicas[0], t.others(t.replicas[0])
	if len(rest) == 0 {
		return false
	}
	ending := t.rng.IntN(3)
	if ending == 0 {
		t.deleteOrFlush()
	}
	if !t.writeAndCrash(rest) {
		return false
	}
	t.unplug(n)
	t.r.router.startRouter()
	t.r.w.Settle()
	switch ending {
	case 0: // a delete must supersede it
		t.bringBack(rest...)
		t.do(command.Del)
	case 1: // once read, it must stay readable
		t.bringBack(n)
		t.do(command.Get)
		t.unplug(n)
		t.bringBack(rest[0])
	case 2: // the same, after a sweep of the other replicas
		t.bringBack(rest...)
		t.advance(300)
		t.unplug(rest...)
		t.bringBack(n)
		t.do(command.Get)
		t.unplug(n)
		t.bringBack(rest[0])
	}
	t.do(command.Get)
	t.bringBack(t.replicas...)
	t.do(command.Get)
	return true
}

// updateWithoutNewestReplica leaves an unrecorded write on one replica. The next router computes an update
// without that replica, and dies too. A client that has read the first value must not later read the update
// that ignored it.
func updateWithoutNewestReplica(t *scenario) bool {
	of := register
	if t.rng.IntN(2) == 0 {
		of = counter
	}
	if !t.selectClass(of) || t.r.calls.inFlight[t.key] > 0 {
		return false
	}
	n, rest, k := t.replicas[0], t.others(t.replicas[0]), &t.r.p.Keys[t.key]
	if !t.writeAndCrash(rest) {
		return false
	}
	t.unplug(n)
	t.r.router.startRouter()
	t.bringBack(rest...)
	t.r.w.Router.HoldSync = true
	in := step.Input{Cmd: command.IncrBy, DB: k.DB, Key: k.Name, Args: command.Args{N: 1}}
	if of == register { // this stores a tombstone
		in.Cmd, in.Value, in.Flags = command.Set, t.uniqueValue(), command.NX|command.PXAT
	}
	for _, o := range rest[1:] { // their responses are late, so the update leaves hints for them
		t.server(o).HoldOut = true
	}
	t.sendInput(in)
	t.r.w.Settle()
	t.advance(t.r.p.Config.DeadlineMillis + 2*step.TickInterval)
	if !t.killRouter() {
		return false
	}
	t.unplug(rest...)
	t.r.router.startRouter()
	t.bringBack(n)
	t.do(command.Get)
	t.bringBack(rest...)
	t.do(command.Get)
	return true
}

// readRepairRace leaves an unrecorded write on one replica, and lets late correction (read repair) copy it
// to the others. Meanwhile they confirm a newer write that was sent earlier, and then disconnect with the
// repair in flight.
func readRepairRace(t *scenario) bool {
	if !t.selectClass(register) || t.r.calls.inFlight[t.key] > 0 {
		return false
	}
	n, rest := t.replicas[0], t.others(t.replicas[0])
	if !t.writeAndCrash(rest) {
		return false
	}
	t.r.router.startRouter()
	if !t.bringBack(t.replicas...) {
		return false
	}
	far := sim.NetworkFaults{Until: t.r.now() + 1000, Delay: step.TickInterval}
	t.setLinks(rest, far, far)
	t.send(command.Get)
	t.send(command.Set)
	t.advance(3 * step.TickInterval)
	t.unplug(rest...)
	t.unplug(n)
	t.do(command.Get)
	t.setLinks(rest, sim.NetworkFaults{}, sim.NetworkFaults{})
	t.bringBack(t.replicas...)
	t.do(command.Get)
	return true
}
