package campaign

import (
	"bytes"
	"fmt"
	"strings"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/test/sim"
	"github.com/distributedstorage/ds/internal/test/sim/oracle"
)

// halfSent is a step over several keys. Before the router dies it reaches every server but those of
// one key.
func (t *storyRun) halfSent() bool {
	r := t.r
	if r.joint.spoilt || len(r.joint.pending) > 0 || !r.turnJoint() {
		return false
	}
	h, db := r.joint.history[len(r.joint.history)-1], r.joint.draws.first
	var set, get strings.Builder
	for i := range jointKeys {
		fmt.Fprintf(&set, " %s h%d.%d", jointKey(i), t.rng.Uint32(), i)
		fmt.Fprintf(&get, " %s", jointKey(i))
	}
	missed := kv.HashKey(db, jointKey(t.rng.IntN(jointKeys))).Partition()
	var late []int
	for _, n := range r.w.Holders(missed) {
		late = append(late, int(n))
		t.server(int(n)).HoldIn = true
	}
	r.sendJoint(h, 0, together(db, command.MSet, "mset"+set.String()))
	r.w.Settle()
	if t.killRouter() {
		t.leave(late...) // what is on its way to them is lost
		r.startRouter()
	}
	for n := range r.w.Servers {
		t.back(n)
	}
	if len(r.joint.pending) == 0 && r.w.Router.Up() {
		r.sendJoint(h, 0, together(db, command.MGet, "mget"+get.String()))
		r.w.Settle()
	}
	return true
}

// together is a command over several keys, as a client spells it.
func together(db kv.DB, do *command.Command, line string) *oracle.Joint {
	argv, a := bytes.Split([]byte(line), []byte(" ")), command.Args{}
	do.Read(argv, &a, sim.Databases)
	p, _ := step.NewStatement(do, argv, &a, db)
	return &oracle.Joint{Text: fmt.Sprintf("%d:%s", db, line), In: step.Input{Op: step.OpMultiKey, Statements: []step.Statement{p}}}
}
