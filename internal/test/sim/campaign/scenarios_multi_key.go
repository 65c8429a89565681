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

// partialMultiKeyWrite kills the router after an MSET has reached all servers except those of one key.
func partialMultiKeyWrite(t *scenario) bool {
	r := t.r
	if r.multiKey.uncheckable || len(r.multiKey.pending) > 0 || !r.multiKey.ensureHistory() {
		return false
	}
	h, db := r.multiKey.histories[len(r.multiKey.histories)-1], r.multiKey.generator.first
	var set, get strings.Builder
	for i := range multiKeyCount {
		fmt.Fprintf(&set, " %s h%d.%d", multiKeyName(i), t.rng.Uint32(), i)
		fmt.Fprintf(&get, " %s", multiKeyName(i))
	}
	missed := kv.HashKey(db, multiKeyName(t.rng.IntN(multiKeyCount))).Partition()
	var late []int
	for _, n := range r.w.Holders(missed) {
		late = append(late, int(n))
		t.server(int(n)).HoldIn = true
	}
	r.multiKey.sendRequest(h, 0, parseMultiKey(db, command.MSet, "mset"+set.String()))
	r.w.Settle()
	if t.killRouter() {
		t.unplug(late...) // drops the frames in flight to them
		r.router.startRouter()
	}
	for n := range r.w.Servers {
		t.bringBack(n)
	}
	if len(r.multiKey.pending) == 0 && r.w.Router.Up() {
		r.multiKey.sendRequest(h, 0, parseMultiKey(db, command.MGet, "mget"+get.String()))
		r.w.Settle()
	}
	return true
}

// parseMultiKey builds a multi-key request from a command line.
func parseMultiKey(db kv.DB, do *command.Command, line string) *oracle.MultiKeyCall {
	argv, a := bytes.Split([]byte(line), []byte(" ")), command.Args{}
	do.ParseArgs(argv, &a, sim.Databases)
	p, _ := step.NewStatement(do, argv, &a, db)
	return &oracle.MultiKeyCall{Text: fmt.Sprintf("%d:%s", db, line), In: step.Input{Op: step.OpMultiKey, Statements: []step.Statement{p}}}
}
