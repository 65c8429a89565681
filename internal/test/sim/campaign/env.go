package campaign

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/distributedstorage/ds/internal/kv/placement"
	"github.com/distributedstorage/ds/internal/test/sim"
	"github.com/distributedstorage/ds/internal/test/sim/oracle"
)

// env is the state that all components of a run share: the plan, the simulated world, and the outcome with
// its trace. A run is confined to one goroutine, so nothing is locked.
type env struct {
	p       *Plan
	w       *sim.World
	group   *sim.RaftGroup // nil with a single router
	clock   int64          // logical clock that orders calls and replies
	tag     uint64         // of the latest request
	healing bool           // the steps are over, and the run is ending all faults
	excuses []excuse

	awaitsFollowers bool // the store was at rest in the latest check, except for its raft group

	out   Outcome
	log   strings.Builder
	trace bool
}

// failf records a violation of promise. Only the first failure of a run is kept.
func (e *env) failf(promise, key, format string, args ...any) {
	if e.out.Failure == nil {
		e.out.Failure = &Failure{Promise: promise, Key: key, Text: shortenPadding(fmt.Sprintf(format, args...))}
		e.tracef("FAILED %v", e.out.Failure)
	}
}

// failHistory records the error of a linearizability check, unless the run has already failed. The failure
// is inconclusive if the checker gave up.
func (e *env) failHistory(promise, key string, err error) {
	if e.out.Failure == nil {
		e.failf(promise, key, "%v", err)
		e.out.Failure.Inconclusive = errors.Is(err, oracle.ErrTooHard)
	}
}

func (e *env) must(err error) {
	if err != nil {
		e.failf("ASSERTED", "", "%v", err)
	}
}

func (e *env) tracef(format string, args ...any) {
	if e.trace {
		e.w.Printf("# %s", shortenPadding(fmt.Sprintf(format, args...)))
	}
}

var longPadding = regexp.MustCompile(`~{128}~*`)

// shortenPadding replaces each long run of padding with its length.
func shortenPadding(text string) string {
	return longPadding.ReplaceAllStringFunc(text, func(run string) string { return fmt.Sprint("~×", len(run)) })
}

func (e *env) flushTrace() {
	if t := e.w.Trace(); e.trace {
		e.log.WriteString(t)
	}
}

// now returns the monotonic time in milliseconds.
func (e *env) now() int64 { return e.w.Now().Mono / 1e6 }

// replicasConnected reports whether the router has a session with every server of a key.
func (e *env) replicasConnected(key int) bool {
	p := e.p.Keys[key].partition()
	for _, n := range e.w.Holders(p) {
		if !e.internals().Contact(n).Connected {
			return false
		}
	}
	return true
}

// serversOf returns the servers that hold a replica of a key.
func (e *env) serversOf(key int) []placement.Server { return e.w.Holders(e.p.Keys[key].partition()) }

func (e *env) redial() {
	for _, srv := range e.w.Servers {
		srv.ClearRefusal()
	}
}

// anyServerConnected reports whether the router has a session with any server. A router that is paused
// without one does not suspect afterwards that it was replaced.
func (e *env) anyServerConnected() bool {
	return slices.ContainsFunc(e.w.Servers, func(s *sim.Server) bool { return e.internals().Contact(s.Number()).Connected })
}

func (e *env) startServers() {
	for _, s := range e.w.Servers {
		if !s.Alive() {
			e.must(s.Start())
		}
	}
}

// isDirty reports whether the journal flags the key's partition as dirty for server n.
func (e *env) isDirty(n placement.Server, k *Key) bool { return e.internals().Dirty(n, k.partition()) }

// relaxedDurability reports whether any router of this run may use relaxed durability.
func (e *env) relaxedDurability() bool {
	return e.p.RotateDurability || e.p.Config.Durability.Relaxed()
}
