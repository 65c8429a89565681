package integration

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/ops"
	"github.com/distributedstorage/ds/internal/test/require"
)

// scriptClients is the number of clients that run a script at once.
const scriptClients = 20

// endlessScript writes its key and another one, and never ends.
const endlessScript = "redis.call('SET', KEYS[1], 1) redis.call('SET', KEYS[1] .. ':more', 1) while true do end"

// startScripts runs EVAL or FCALL on each key from a client of its own. The channel receives the replies.
func (s *scenario) startScripts(command, script string, keys ...string) <-chan string {
	replies := make(chan string, len(keys))
	for _, key := range keys {
		go func() { replies <- replyText(s.client.Do(s.ctx, command, script, 1, key)) }()
	}
	return replies
}

// awaitReply repeats a command until its reply or error starts with want.
func (s *scenario) awaitReply(want string, words ...any) {
	s.Helper()
	s.until(fmt.Sprint(words, " replies ", want), func(ctx context.Context) (bool, string) {
		got := replyText(s.client.Do(ctx, words...))
		return strings.HasPrefix(got, want), got
	})
}

// expectScriptReplies waits for all replies of startScripts, each of which must contain want. Meanwhile
// another client must be served.
func (s *scenario) expectScriptReplies(replies <-chan string, want string) {
	s.Helper()
	for range cap(replies) {
		s.expectReply("OK", "SET", "other", 1)
		if got := <-replies; !strings.Contains(got, want) {
			s.Fatalf("a script replied %.200q, want %q", got, want)
		}
	}
}

// Only the clients of an endless script's keys get BUSY, and a kill leaves no effect.
func TestEndlessScripts(t *testing.T) {
	t.Parallel()
	s := startSizedStore(t, 1, 256)
	s.expectReply("OK", "CONFIG", "SET", "lua-time-limit", 50)
	s.expectReply("lib", "FUNCTION", "LOAD", "#!lua name=lib\nredis.register_function('spin', function(KEYS) "+endlessScript+" end)")
	keys := numberedKeys("k", scriptClients)
	for _, c := range []struct{ command, script, kill string }{
		{"EVAL", endlessScript, "SCRIPT"},
		{"FCALL", "spin", "FUNCTION"},
		{"EVAL", "while true do redis.call('RPUSH', KEYS[1], string.rep('v', 1000)) end", "SCRIPT"},
	} {
		replies := s.startScripts(c.command, c.script, keys...)
		for _, key := range keys {
			s.awaitReply("BUSY", "GET", key)
		}
		s.expectReply("OK", "SET", "other", 1)
		s.expectReply("OK", c.kill, "KILL")
		s.awaitReply("NOTBUSY", c.kill, "KILL") // a kill spares the scripts that have only waited
		s.expectScriptReplies(replies, "killed")
		s.expectReply("[other]", "KEYS", "*")
	}
}

// growingScript needs ever more memory, in a way that depends on the number in its key.
const growingScript = `
local k, t, v = KEYS[1], {}, string.rep('v', 20000)
local function recurse(i) local s = v .. i return #s + recurse(i + 1) + #s end
local ways = {
	function(i) v = v .. v end,
	function(i) t[i] = v .. i end,
	function(i) t[i] = {i} end,
	recurse,
	function(i) redis.call('SET', k .. ':' .. i, v:sub(1, 1000)) end,
	function(i) redis.call('SETRANGE', k .. ':' .. i, 4e6, 'x') end,
	function(i) redis.call('PUBLISH', k, v .. i) end,
	function(i) redis.call('SET', k, v) t[i] = redis.call('MGET', k, k, k, k) end,
	function(i) t[i] = v return i == 1e5 end,
}
local grow, i = ways[1 + k:sub(2) % #ways], 0
repeat i = i + 1 until grow(i)
return t`

// Scripts that need ever more memory fail without effect, and the router stays within 256 MiB.
func TestScriptsThatExhaustMemory(t *testing.T) {
	if raceEnabled {
		t.Skip("the race detector multiplies the router's memory")
	}
	s := startSizedStore(t, 1, 256)
	keys := numberedKeys("k", scriptClients)
	s.expectScriptReplies(s.startScripts("EVAL", growingScript, keys...), "--transaction-budget")
	s.expectReply("[other]", "KEYS", "*")
}

// A script that holds its whole database for longer than the watchdog's timeout leaves the leader in place.
// A script that the end of a leadership interrupts has no effect, and leaves no lock.
func TestRouterStopsDuringScript(t *testing.T) {
	t.Parallel()
	s := startSizedStore(t, 3, 256, "--script-time", "4s")
	s.expectReply("OK", "CONFIG", "SET", "busy-reply-threshold", 50) // later leaders inherit it
	leader := s.leader()
	replies := s.startScripts("EVAL", "redis.call('KEYS', '*') "+endlessScript, "k")
	s.awaitReply("BUSY", "DEL", "other")
	for _, p := range s.Routers {
		require.NoError(t, ops.Check(p.Flag("--ops")))
	}
	if got := <-replies; !strings.Contains(got, "--script-time") || s.leader() != leader {
		t.Fatalf("the script of %s replied %q, and %s leads", leader.Name, got, s.leader().Name)
	}
	for _, interrupt := range []func(){
		func() { s.client.Do(s.ctx, "DS", "LEAD", (slices.Index(s.Routers, leader)+1)%len(s.Routers)) },
		func() { require.NoError(t, leader.Stop()) },
		func() { leader.Kill() },
	} {
		leader = s.leader()
		replies := s.startScripts("EVAL", endlessScript, "k")
		s.awaitReply("BUSY", "GET", "k:more")
		interrupt()
		if got := <-replies; strings.Contains(got, "--script-time") {
			t.Errorf("the script was not interrupted: %s", got)
		}
		if !leader.Running() {
			require.NoError(t, leader.Start())
			s.awaitLog(leader, "this router")
		}
		s.awaitReply("0", "EXISTS", "k", "k:more")
	}
}
