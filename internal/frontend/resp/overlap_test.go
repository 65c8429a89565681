package resp

import (
	"math/rand"
	randv2 "math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/command/script"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/frontend/pubsub"
	"github.com/distributedstorage/ds/internal/kv/fault"
	"github.com/distributedstorage/ds/internal/test/draw"
	"github.com/distributedstorage/ds/internal/test/require"
)

const (
	declaredIncr   = `EVAL "return redis.call('incr', KEYS[1])" 1 a`
	undeclaredIncr = `EVAL "return redis.call('incr', 'a')" 0`
	loadFunction   = `FUNCTION LOAD "#!lua name=l\nredis.register_function('f', function() return 1 end)"`
)

// feedLines sends inline commands, separated by semicolons, as one pipeline.
func (r *rig) feedLines(lines string) {
	r.feed([]byte(strings.ReplaceAll(lines, ";", "\r\n") + "\r\n"))
}

// drain releases responses until the session has no more requests.
func (r *rig) drain() {
	for len(r.held) > 0 {
		r.release()
		r.resume()
	}
}

// TestWhatOverlaps puts a script or a transaction between two writes. It either overlaps with both, or starts
// after the first has finished and finishes before the second starts.
func TestWhatOverlaps(t *testing.T) {
	for _, c := range []struct {
		before, middle string
		overlaps       bool
	}{
		{"PING", declaredIncr, true},
		{`SCRIPT LOAD "return 1"`, "EVALSHA " + script.SHA([]byte("return 1")) + " 0", true},
		{"PING", "MULTI;INCR a;MSET b 1 c 1;" + declaredIncr + ";EXEC", true},
		{"WATCH a;UNWATCH", "MULTI;INCR a;EXEC", true},
		{"ACL SETUSER default -keys", declaredIncr, true},
		{"PING", undeclaredIncr, true},
		{"PING", `EVAL "redis.call('publish', 'c', 'm')" 0`, true},
		{loadFunction, "FCALL f 0", true},
		{loadFunction, "MULTI;FCALL f 0;EXEC", true},
		{"PING", "MULTI;INCR a;PUBLISH c m;SPUBLISH c m;EXEC", true},
		{"PING", "MULTI;DBSIZE;EXEC", true},
		{"PING", "MULTI;" + undeclaredIncr + ";EXEC", true},
		{"HELLO 3;SUBSCRIBE c", undeclaredIncr, false},
		{"PING", "MULTI;SELECT 1;INCR a;EXEC", false},
		{"PING", "MULTI;PUBLISH c m;EXEC", true},
		{"PING", "MULTI;FLUSHDB;EXEC", false},
		{"WATCH a", "MULTI;INCR a;EXEC", false},
		{"CLIENT TRACKING ON", declaredIncr, false},
		{"MONITOR", declaredIncr, false},
	} {
		r := newRig(nil)
		r.feedLines(c.before)
		r.hold = true
		r.feedLines("SET x 1;" + c.middle + ";SET y 1")
		want := []int{1, 1, 1}
		if c.overlaps {
			want = []int{3}
		}
		for _, n := range want {
			if len(r.held) != n {
				t.Errorf("%s;%s: %d requests are in flight, want %d", c.before, c.middle, len(r.held), n)
			}
			r.release()
			r.resume()
		}
	}
}

// TestOverlapChangesNoReply sends random pipelines whose responses arrive in random order. The replies must
// equal those of a session that sends one command at a time.
func TestOverlapChangesNoReply(t *testing.T) {
	const source = "return redis.call('append', KEYS[1], 'x')"
	choices := []string{
		declaredIncr, declaredIncr, undeclaredIncr, "INCR a", "GET b", "MGET a b", "DEL a b", "SET a text",
		`SCRIPT LOAD "` + source + `"`, "EVALSHA " + script.SHA([]byte(source)) + " 1 b", "SCRIPT FLUSH",
		`EVAL "redis.call('incr', KEYS[1]) error('stop')" 1 b`, `EVAL "syntax error" 0`, `EVAL "return 1" 2 a`,
		"MULTI", "MULTI", "EXEC", "EXEC", "MULTI;INCR a;GET b;EXEC", "DISCARD", "WATCH a", "UNWATCH", "NOSUCH", "GET",
		"SELECT 1", "SELECT 0", "HELLO 3", "HELLO 2", "RESET", "FLUSHDB", "CLIENT REPLY SKIP",
		loadFunction, "FCALL f 0", "FUNCTION FLUSH", "PUBLISH c m", "TIME", "LPUSH q x", "BRPOP q 0",
		`EVAL "redis.call('select', 1) return redis.call('incr', 'a')" 0`,
		"ACL SETUSER app on nopass ~a +@all", "AUTH app any", "AUTH default any",
	}
	for seed := range require.Seeds(t, int64(100)) {
		rng := rand.New(rand.NewSource(seed))
		single, pipelined := newRig(nil), newRig(nil)
		pipelined.hold, pipelined.shuffle = true, rng
		var all []string
		for range 40 {
			all = append(all, strings.Split(choices[rng.Intn(len(choices))], ";")...)
		}
		burst := []string{"INCR a", "GET b", "PUBLISH c m", declaredIncr}[rng.Intn(4)]
		repeats := draw.Burst(randv2.New(rng), []int{maxOverlap, maxTurnGap, maxTurnCommands}[seed%3])
		all = slices.Insert(all, rng.Intn(len(all)), slices.Repeat([]string{burst}, repeats)...)
		for _, line := range all {
			single.feedLines(line)
		}
		pipelined.feedLines(strings.Join(all, ";"))
		pipelined.drain()
		if got, want := pipelined.takeOutput(), single.takeOutput(); got != want {
			t.Fatalf("seed %d: %q\ngot  %q\nwant %q", seed, all, got, want)
		}
	}
}

// TestMessagesWaitForTheCommit also checks that a plain PUBLISH keeps its place on both sides.
func TestMessagesWaitForTheCommit(t *testing.T) {
	for _, middle := range []string{`EVAL "redis.call('publish', 'c', 2)" 0`, "MULTI;INCR a;PUBLISH c 2;EXEC"} {
		for outcome, want := range map[fault.Kind]string{fault.OK: "123", fault.Busy: "13"} {
			r, sent := newRig(nil), ""
			r.host.broker.Post = func(_ step.ConnID, m *pubsub.Message) bool { sent += string(m.Text); return true }
			r.host.broker.Subscribe(2, pubsub.Channel, "c")
			r.hold = true
			r.feedLines("PUBLISH c 1;" + middle + ";PUBLISH c 3")
			expect(t, sent, "1")
			if outcome != fault.OK {
				r.held[0].r.Code, r.held[0].r.Fault = step.ReplyFault, outcome
			}
			r.drain()
			expect(t, sent, want)
		}
	}
}

// TestMigrateRemembersCopiesPerRequest ends an earlier command between two runs of a script, and then runs
// the next script before the first has its response.
func TestMigrateRemembersCopiesPerRequest(t *testing.T) {
	const copyKey = `EVAL "return redis.call('migrate', 'target', 1, 'k', 0, 1000, 'COPY')" 0` + "\r\n"
	r := newRig(nil)
	in := r.s.Feed([]byte("SET k v\r\n"+copyKey+copyKey), nil)
	set, _ := r.core.Execute(&in[0])
	r.core.Execute(&in[1])
	once := r.host.target.received
	r.s.Complete(&set, nil)
	for i := 1; i <= 2; i++ {
		r.core.Reruns++
		if r.core.Execute(&in[i]); r.host.target.received != i*once {
			t.Errorf("after script %d, the target has %d commands, want %d", i, r.host.target.received, i*once)
		}
	}
}

// TestDenialNamesTheScriptsUser changes the user while a script is in flight.
func TestDenialNamesTheScriptsUser(t *testing.T) {
	r := newRig(nil)
	r.feedLines("ACL SETUSER app on nopass ~* +@all -incr;AUTH app any")
	r.hold = true
	r.feedLines(declaredIncr + ";AUTH default any")
	r.drain()
	r.takeOutput()
	if log := oneLine(r.call("ACL", "LOG")); !strings.Contains(log, "username $3 app") {
		t.Errorf("the log is %s", log)
	}
}

// TestOverlapIsBounded checks the number of scripts in flight, once the session knows their cost and the size
// of their replies.
func TestOverlapIsBounded(t *testing.T) {
	for source, want := range map[string]int{
		"return 1":                     maxOverlap,
		"for i = 1, 300000 do end":     1,
		"return string.rep('x', 3000)": 3,
	} {
		r := newRig(func(l *Limits) { l.MaxValue, l.ValueWindow = 4000, 10_000 })
		line := `EVAL "` + source + `" 0`
		for range min(want, 12) {
			r.feedLines(line)
		}
		r.hold = true
		r.feedLines(strings.Repeat(line+";", 2*maxOverlap))
		if len(r.held) != want {
			t.Errorf("%s: %d are in flight, want %d", source, len(r.held), want)
		}
	}
}

// replicatedHost counts the waits for a commit.
type replicatedHost struct {
	*testHost
	waits int
}

func (h *replicatedHost) Durable() bool               { return true }
func (h *replicatedHost) AwaitCommit(step.ConnID) int { h.waits++; return 0 }

// TestEarlierExecAwaitsNoCommit checks that only a change of users waits for its commit. A second
// confirmation would release the next change too early.
func TestEarlierExecAwaitsNoCommit(t *testing.T) {
	r := newRig(nil)
	host := &replicatedHost{testHost: r.host}
	r.s, r.hold = New(1, r.limits, host), true
	r.feedLines("SET x 1;MULTI;INCR a;EXEC;ACL SETUSER app")
	r.held[0], r.held[1] = r.held[1], r.held[0]
	if r.release(); host.waits != 1 {
		t.Errorf("%d waits for a commit", host.waits)
	}
}

// The core serves these commands at once, so they must not be sent before an earlier script has ended.
func TestCommandsThatFollowAScript(t *testing.T) {
	for _, line := range []string{"WAIT 1 0", "WAITAOF 1 1 0", "SCRIPT KILL", "FUNCTION KILL"} {
		if in := newRig(nil).s.Feed([]byte(undeclaredIncr+"\r\n"+line+"\r\n"), nil); len(in) != 1 {
			t.Errorf("%s: the core gets %d requests at once", line, len(in))
		}
	}
}
