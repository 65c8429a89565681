package resp

import (
	"testing"

	"github.com/distributedstorage/ds/internal/frontend/pubsub"
)

// CLIENT REPLY suppresses the right replies, whether they are immediate or come from the core.
func TestClientReplyModes(t *testing.T) {
	r := newRig(nil)
	for _, c := range []struct{ send, want string }{
		{"CLIENT REPLY SKIP\r\nSET k v\r\nGET k\r\n", "$1\r\nv\r\n"},
		{"GET k\r\nCLIENT REPLY SKIP\r\nGET k\r\nPING\r\n", "$1\r\nv\r\n+PONG\r\n"},
		{"CLIENT REPLY SKIP\r\nNOPE\r\nGET k\r\nCLIENT REPLY SKIP\r\nPING\r\nPING\r\n", "$1\r\nv\r\n+PONG\r\n"},
		{"GET k\r\nCLIENT REPLY OFF\r\nGET k\r\nPING\r\nKEYS *\r\nCLIENT REPLY SKIP\r\nPING\r\nPING\r\n", "$1\r\nv\r\n"},
		{"SUBSCRIBE c\r\nPING\r\n", "*3\r\n$9\r\nsubscribe\r\n$1\r\nc\r\n:1\r\n"},
		{"RESET\r\nPING\r\n", "+RESET\r\n+PONG\r\n"},
		{"CLIENT REPLY OFF\r\nPING\r\n", ""},
		{"CLIENT REPLY ON\r\nPING\r\n", "+OK\r\n+PONG\r\n"},
		{"MULTI\r\nCLIENT REPLY ON\r\nEXEC\r\n", "+OK\r\n+QUEUED\r\n*1\r\n+OK\r\n"},
		{"MULTI\r\nCLIENT REPLY SKIP\r\nEXEC\r\nGET k\r\nPING\r\n", "+OK\r\n+QUEUED\r\n*1\r\n+OK\r\n+PONG\r\n"},
		{"MULTI\r\nCLIENT REPLY OFF\r\nEXEC\r\nGET k\r\nPING\r\nRESET\r\n", "+OK\r\n+QUEUED\r\n*1\r\n+OK\r\n+RESET\r\n"},
		{"CLIENT REPLY NOPE\r\n", "-ERR syntax error\r\n"},
	} {
		r.hold = true
		r.feed([]byte(c.send))
		for r.hold = false; len(r.held) > 0 || r.s.Runnable(); r.feed(nil) {
			r.release()
		}
		expect(t, r.takeOutput(), c.want)
	}
	if r.s.QueuedReplyBytes() != 0 {
		t.Errorf("%d bytes are still counted", r.s.QueuedReplyBytes())
	}
}

// In BCAST mode, consecutive invalidations for the same prefix are merged into one message.
func TestBroadcastInvalidationsAreMerged(t *testing.T) {
	r := newRig(nil)
	r.call("HELLO", "3")
	invalidation := func(key, prefix string) *pubsub.Message {
		return &pubsub.Message{Kind: pubsub.Invalidate, Text: []byte(key), Broadcast: true, Pattern: prefix}
	}
	r.s.Deliver([]*pubsub.Message{invalidation("a1", "a"), invalidation("a2", "a"), invalidation("b1", "b"), {Kind: pubsub.Invalidate, Text: []byte("x")}, {Kind: pubsub.Invalidate, Text: []byte("y")}})
	r.collect()
	expect(t, oneLine(r.takeOutput()), ">2 $10 invalidate *2 $2 a1 $2 a2 >2 $10 invalidate *1 $2 b1 >2 $10 invalidate *1 $1 x >2 $10 invalidate *1 $1 y")
}

// A client may cache the values that a script reads. If the script reads nothing, its keys are not tracked.
func TestScriptsThatReadNothing(t *testing.T) {
	r := newRig(nil)
	r.call("HELLO", "3")
	r.call("CLIENT", "TRACKING", "ON")
	r.call("GET", "a")
	for _, c := range []struct {
		script string
		keys   int
	}{{"return redis.call('set', 'x', 1)", 1}, {"return redis.call('get', 'x')", 2}, {"return 1", 2}} {
		r.call("EVAL", c.script, "2", "a", "b")
		if keys, readers := r.host.broker.Tracked(); keys != c.keys || readers != c.keys {
			t.Errorf("after %s there are %d keys with %d readers", c.script, keys, readers)
		}
	}
}
