package campaign

import (
	"fmt"
	"slices"
	"strings"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/command/script"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/test/sim/oracle"
)

// In some runs the clients of multiKeyWorkload pipeline their requests, and run scripts that derive keys from
// a counter. The oracle then also checks the order of each pipeline, and what a crash leaves of it. These
// runs have no flushes, which bypass the key queues and so may fall between pipelined requests in any order.

const (
	pipelinesOneIn = 3 // one run in this many has pipelines
	// maxPipelined limits the pending calls, because a crash gives them all an unknown outcome.
	maxPipelined = 5
	// jobKeyCount is the number of keys that addJob derives. They include those that all commands use.
	jobKeyCount = 2 * multiKeyCount
)

// addJob uses the length of its key as a counter, and appends to the key that this number selects.
var addJob, _ = script.Compile(fmt.Appendf(nil, `
local n = redis.call('append', KEYS[1], '+')
local job = 'joint' .. n %% %d
return {n, redis.call('get', job), redis.call('append', job, ARGV[1])}`, jobKeyCount))

// swapValues declares its keys, so nothing overtakes it.
var swapValues, _ = script.Compile([]byte(`
local old = redis.call('set', KEYS[1], ARGV[1], 'get')
return {old, redis.call('set', KEYS[2], old or ARGV[1], 'get')}`))

// sendPipeline sends up to three requests of a client, without waiting for their replies.
func (mk *multiKeyWorkload) sendPipeline(to *oracle.MultiKeyHistory, client int) {
	var earlier []*oracle.MultiKeyCall
	for n := 1 + mk.generator.rng.IntN(3); n > 0 && len(mk.pending) < maxPipelined && mk.w.Router.Accepts(); n-- {
		c := mk.generator.drawPipelined()
		c.After = slices.Clone(earlier)
		earlier = append(earlier, c)
		mk.sendRequest(to, client, c)
	}
}

// drawPipelined generates a request without a flush or WATCH, which a session would not pipeline.
func (d *commandGenerator) drawPipelined() *oracle.MultiKeyCall {
	switch d.rng.IntN(6) {
	case 0, 1:
		return d.callScript("addJob", addJob, multiKeyName(0))
	case 2:
		return d.callScript("swapValues", swapValues, d.drawKey(), d.drawKey())
	}
	for {
		watches := false
		if c := d.drawRequest(&watches); !watches && !strings.Contains(c.Text, "flushdb") {
			return c
		}
	}
}

// callScript returns a call of a script with these keys and a new value.
func (d *commandGenerator) callScript(name string, code *script.Script, keys ...[]byte) *oracle.MultiKeyCall {
	call := &script.Call{Script: code, DB: d.first, Args: []string{d.drawValue()}, Limits: script.DefaultLimits}
	for _, key := range keys {
		call.Keys = append(call.Keys, string(key))
	}
	p := step.Statement{Script: call, Keys: keys, DBs: slices.Repeat([]kv.DB{d.first}, len(keys))}
	return &oracle.MultiKeyCall{
		Text: fmt.Sprintf("%d:%s %s %s", d.first, name, call.Keys, call.Args),
		In:   step.Input{Op: step.OpMultiKey, Statements: []step.Statement{p}},
	}
}

// readJobKeys returns a request that reads the keys that only addJob uses.
func readJobKeys(db kv.DB) *oracle.MultiKeyCall {
	line := "mget"
	for n := multiKeyCount; n < jobKeyCount; n++ {
		line += " " + string(multiKeyName(n))
	}
	return parseMultiKey(db, command.MGet, line)
}
