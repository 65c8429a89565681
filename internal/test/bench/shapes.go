//go:build linux

package main

import (
	"cmp"
	"context"
	"crypto/sha1"
	"flag"
	"fmt"
	"strconv"
	"time"

	"github.com/distributedstorage/ds/internal/test/bench/load"
	"github.com/distributedstorage/ds/internal/test/bench/results"
	"github.com/distributedstorage/ds/internal/test/bench/targets"
)

// The scripts of the shapes.
const (
	enqueue = `local id = redis.call('incr', KEYS[1]) redis.call('set', 'job:' .. id, ARGV[1]) return id`
	limit   = `local n = redis.call('incr', KEYS[1]) if n == 1 then redis.call('pexpire', KEYS[1], 600000) end return n`
	unlock  = `if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', KEYS[1]) end return 0`
	addUp   = `local s = 0 for i = 1, 10000 do s = s + i % 7 end return s`
	recode  = `local d = {id = 1, name = 'mail', opts = {tries = 3, delay = 1000, tags = {'a', 'b', 'c'}}, data = string.rep('x', 200)}
local n = 0 for i = 1, 50 do n = n + cjson.decode(cjson.encode(d)).id end return n`
)

// The targets that shapes are compared with: those that write with the first, the others with the second.
const durableRedis, plainRedis = "redis-replica", "redis"

// shapes returns the workloads that applications have. Zero fields get the defaults of the flags.
func shapes() []workload {
	type commands = [][]string
	set, incr := []string{"SET", "key:" + load.AnyKey, load.Value}, []string{"INCR", "n:" + load.AnyKey}
	multi2 := commands{{"MULTI"}, incr, set, {"EXEC"}}
	mset := []string{"MSET"}
	for range 10 {
		mset = append(mset, set[1:]...)
	}
	writes := func(name string, connections, depth int, operation commands, scripts ...string) workload {
		return workload{name, durableRedis, connections, load.Work{Operation: operation, Depth: depth}, loadScripts(scripts)}
	}
	computes := func(name, script string) workload {
		return workload{name, plainRedis, 4, load.Work{Operation: commands{evalSHA(script, 0)}}, loadScripts([]string{script})}
	}
	limiter := commands{evalSHA(limit, 1, incr[1])}
	lock := writes("lock", 0, 1, commands{{"SET", "lock:" + load.OwnKey, "me", "NX", "PX", "30000"}, evalSHA(unlock, 1, "lock:"+load.OwnKey, "me")}, unlock)
	lock.work.Serial = true
	big := func(words ...string) load.Work {
		return load.Work{Operation: commands{words}, Keys: 100, Value: 100_000, Depth: 1}
	}
	return []workload{
		writes("queue", 0, 1, commands{evalSHA(enqueue, 1, "id", load.Value)}, enqueue),
		writes("script-C1-P16", 1, 16, limiter, limit),
		writes("multi2-C1-P16", 1, 16, multi2),
		writes("multi5", 0, 1, commands{{"MULTI"}, incr, incr, set, set, set, {"EXEC"}}),
		writes("mset10", 0, 1, commands{mset}),
		lock,
		writes("limiter", 0, 1, limiter, limit),
		writes("set-C1", 1, 1, commands{set}),
		writes("multi2-C1", 1, 1, multi2),
		writes("set", 0, 1, commands{set}),
		writes("set-P16", 0, 16, commands{set}),
		{"get-100kB", plainRedis, 8, big("GET", "big:"+load.AnyKey), big("SET", "big:"+load.AnyKey, load.Value)},
		computes("lua-arithmetic", addUp),
		computes("lua-cjson", recode),
	}
}

func evalSHA(script string, keys int, args ...string) []string {
	return append([]string{"EVALSHA", fmt.Sprintf("%x", sha1.Sum([]byte(script))), strconv.Itoa(keys)}, args...)
}

func loadScripts(scripts []string) load.Work {
	w := load.Work{Keys: 1, Depth: 1}
	for _, s := range scripts {
		w.Operation = append(w.Operation, []string{"SCRIPT", "LOAD", s})
	}
	return w
}

// shapeFlags returns the flags of the subcommand "shapes".
func shapeFlags(s *settings) *flag.FlagSet {
	s.reference, s.perRowReference = durableRedis, true
	f := flag.NewFlagSet("bench", flag.ContinueOnError)
	f.StringVar(&s.rows, "rows", "*", "`patterns` that select rows, such as queue,multi*")
	f.StringVar(&s.parties, "parties", "store,trio", "`patterns` that select targets; each row's reference is always included")
	s.addRoundFlags(f, 0.5)
	return f
}

// measureShapes measures the selected shapes.
func measureShapes(ctx context.Context, s *settings, kinds []targets.Kind, dir string) error {
	var selected []workload
	for _, w := range shapes() {
		if matchesAny(s.rows, w.name) {
			w.connections = cmp.Or(w.connections, s.connections)
			w.work.Keys, w.work.Value = cmp.Or(w.work.Keys, s.keys), cmp.Or(w.work.Value, s.value)
			w.work.Depth, w.work.Skew = max(w.work.Depth, 1), s.skew
			selected = append(selected, w)
		}
	}
	if len(selected) == 0 {
		return fmt.Errorf("no row matches %q", s.rows)
	}
	result := &results.Run{Machine: describeMachine(dir), Began: time.Now()}
	err := s.measureWorkloads(ctx, result, kinds, selected, s.value, dir)
	return s.report(result, (*results.Run).Shapes, err)
}
