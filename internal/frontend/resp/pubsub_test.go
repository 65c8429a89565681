package resp

import (
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/frontend/pubsub"
)

// A cache must forget a key at once, and again behind a value that is still on its way.
func TestCacheForgetsWhatIsOnItsWay(t *testing.T) {
	r := newRig(nil)
	r.call("HELLO", "3")
	r.call("CLIENT", "TRACKING", "ON")
	r.call("SET", "k", "old")
	r.hold = true
	r.feed(command3("GET", "k"))
	if keys, _ := r.host.board.Tracked(); keys != 1 {
		t.Error("the key is not noted before it is read")
	}
	const told = ">2\r\n$10\r\ninvalidate\r\n*1\r\n$1\r\nk\r\n"
	for range 3 {
		r.s.Deliver([]*pubsub.Message{{Kind: pubsub.Invalidate, Text: []byte("k")}})
	}
	r.collect()
	expect(t, r.take(), told+told+told)
	if n := r.s.replies.len(); n != 2 {
		t.Errorf("%d slots are taken by one command and what comes behind it", n)
	}
	r.release()
	expect(t, r.take(), "$3\r\nold\r\n"+told+told+told)
	if r.s.Behind() != 0 {
		t.Errorf("%d bytes are still counted", r.s.Behind())
	}
}

// Who wants to be told of all keys is answered once the writes have ended that nobody tells of.
func TestBroadcastBeginsBehindWrites(t *testing.T) {
	r := newRig(nil)
	r.call("HELLO", "3")
	r.hold = true
	expect(t, r.call("CLIENT", "TRACKING", "ON", "BCAST"), "")
	if !r.host.board.Tells() || len(r.held) != 1 {
		t.Error("the core is asked before it has to tell of changes")
	}
	r.release()
	expect(t, r.take(), "+OK\r\n")
	r.hold = false
	r.call("MULTI")
	r.call("CLIENT", "TRACKING", "ON", "BCAST")
	expect(t, r.call("EXEC"), "*1\r\n+OK\r\n")
}

// Messages come between answers, in the client's protocol.
func TestMessagesInBothProtocols(t *testing.T) {
	for _, c := range []struct {
		hello, mark string
	}{{"2", "*"}, {"3", ">"}} {
		r := newRig(nil)
		r.call("HELLO", c.hello)
		expect(t, r.call("SUBSCRIBE", "c"), c.mark+"3\r\n$9\r\nsubscribe\r\n$1\r\nc\r\n:1\r\n")
		r.host.board.Publish(pubsub.Channel, []byte("c"), []byte("hi"))
		r.collect()
		expect(t, r.take(), c.mark+"3\r\n$7\r\nmessage\r\n$1\r\nc\r\n$2\r\nhi\r\n")
		r.call("RESET")
		expect(t, r.call("GET", "k"), "$-1\r\n")
		if r.host.board.Count(pubsub.Channel) != 0 {
			t.Error("RESET leaves a subscription")
		}
	}
}

// A long text is sent as it is: many may be sent the same.
func TestLongTextsAreNotCopied(t *testing.T) {
	r := newRig(nil)
	text := strings.Repeat("x", longText)
	for _, c := range []struct {
		m    pubsub.Message
		want string
	}{
		{pubsub.Message{Kind: pubsub.Channel, Name: "c"}, "*3\r\n$7\r\nmessage\r\n$1\r\nc\r\n$1024\r\n" + text + "\r\n"},
		{pubsub.Message{Kind: pubsub.Pattern, Pattern: "*", Name: "c"}, "*4\r\n$8\r\npmessage\r\n$1\r\n*\r\n$1\r\nc\r\n$1024\r\n" + text + "\r\n"},
		{pubsub.Message{Kind: pubsub.Line}, "+" + text + "\r\n"},
	} {
		c.m.Text = []byte(text)
		r.s.Deliver([]*pubsub.Message{&c.m})
		if sh := r.s.Shares(); len(sh) != 1 || &sh[0].Value[0] != &c.m.Text[0] || sh[0].Counts {
			t.Errorf("%d texts are not copied", len(sh))
		}
		r.collect()
		expect(t, r.take(), c.want)
	}
}

func TestMonitorHidesPasswords(t *testing.T) {
	r := newRig(nil)
	r.call("MONITOR")
	for _, c := range [][2]string{
		{"AUTH x", `"AUTH" "(redacted)"`}, {"HELLO 2 AUTH default x", `"HELLO" "2" "AUTH" "(redacted)" "(redacted)"`},
		{"CONFIG GET port", ""}, {`GET "a\x01\n\"\\"`, `"GET" "a\x01\n\"\\"`},
	} {
		r.feed([]byte(c[0] + "\r\n"))
		want := ""
		if c[1] != "" {
			want = "+1700000000.000000 [0 1.1.1.1:1] " + c[1] + "\r\n"
		}
		got := r.take()
		if len(got) < len(want) || got[len(got)-len(want):] != want {
			t.Errorf("%s shows %q", c[0], got)
		}
	}
}

// What a script publishes is sent when it has ended, and MONITOR shows what it calls.
func TestScriptsPublish(t *testing.T) {
	r := newRig(nil)
	r.call("HELLO", "3")
	r.call("SUBSCRIBE", "c")
	const source = "redis.call('set', 'k', 1) return redis.call('publish', 'c', 'hi')"
	told := "3\r\n$7\r\nmessage\r\n$1\r\nc\r\n$2\r\nhi\r\n"
	expect(t, r.call("EVAL", source, "0"), ":1\r\n>"+told)
	r.call("MULTI")
	r.call("EVAL", source, "0")
	expect(t, r.call("EXEC"), "*1\r\n:1\r\n>"+told)
	if got := r.call("EVAL", "redis.call('publish', 'c', 'hi') while true do end", "0"); !strings.HasPrefix(got, "-ERR the script takes more than") || strings.Contains(got, "message") {
		t.Errorf("a script past its limit: %q", got)
	}
	r.call("MONITOR")
	r.feed(command3("EVAL", source, "0"))
	line := func(by, words string) string { return "+1700000000.000000 [0 " + by + "] " + words + " " }
	expect(t, short(r.take()), ":1 "+line("1.1.1.1:1", `"EVAL" "`+source+`" "0"`)+line("lua", `"set" "k" "1"`)+line("lua", `"publish" "c" "hi"`)+
		">"+strings.TrimRight(strings.ReplaceAll(told, "\r\n", " "), " "))
}
