package resp

import (
	"fmt"
	"math/rand"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/test/require"

	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv/fault"
	"github.com/distributedstorage/ds/internal/test/allocs"
)

// randomCommands returns n random commands. A session must reply to them identically however the input is
// split and whenever the responses arrive.
func randomCommands(rng *rand.Rand, n int) [][]byte {
	keys := []string{"a", "b", "c", "dd", "eee", "", "\x00\r\n"}
	key := func() string { return keys[rng.Intn(len(keys))] }
	var list [][]byte
	for range n {
		var c []byte
		switch rng.Intn(14) {
		case 0:
			c = encodeCommand("SET", key(), strings.Repeat("v", rng.Intn(300)))
		case 1:
			c = encodeCommand("GET", key())
		case 2:
			c = encodeCommand("INCR", key())
		case 3:
			c = encodeCommand("MGET", key(), key(), key())
		case 4:
			c = encodeCommand("DEL", key(), key())
		case 5:
			c = encodeCommand("APPEND", key(), "x")
		case 6:
			c = []byte("PING \"a b\"\r\n")
		case 7:
			c = encodeCommand("nonsense", key())
		case 8:
			c = encodeCommand("DBSIZE")
		case 9:
			c = encodeCommand("SCAN", "0", "COUNT", "3")
		case 10:
			c = encodeCommand("GET", strings.Repeat("k", 200))
		case 11:
			c = encodeCommand("SELECT", []string{"0", "1"}[rng.Intn(2)])
		case 12:
			c = encodeCommand("FLUSHDB")
		case 13:
			c = encodeCommand("MSET", key(), "1", key(), strings.Repeat("y", rng.Intn(700)))
		}
		list = append(list, c)
	}
	return list
}

func TestRepliesDoNotDependOnChunkingOrTiming(t *testing.T) {
	small := func(l *Limits) { l.MaxKey, l.MaxValue, l.MaxPending, l.ValueWindow, l.MaxOut = 100, 600, 5, 2000, 1000 }
	for seed := range require.Seeds(t, int64(60)) {
		rng := rand.New(rand.NewSource(seed))
		list := randomCommands(rng, 120)
		plain := newRig(small)
		var all []byte
		for _, c := range list {
			plain.feed(c)
			all = append(all, c...)
		}
		want := plain.takeOutput()

		chunked := newRig(small)
		chunked.hold, chunked.shuffle = true, rng
		for len(all) > 0 || chunked.s.replies.len() > 0 || chunked.s.Runnable() {
			switch {
			case chunked.s.Full() || len(all) == 0 || rng.Intn(3) == 0:
				chunked.release()
				chunked.feed(nil)
			default:
				n := min(len(all), 1+rng.Intn(200))
				chunked.feed(append([]byte(nil), all[:n]...))
				all = all[n:]
			}
		}
		chunked.collect()
		if got := chunked.takeOutput(); got != want {
			t.Fatalf("seed %d:\ngot  %q\nwant %q", seed, got, want)
		}
		if chunked.s.HeldBytes() != 0 || chunked.s.QueuedReplyBytes() != 0 || chunked.s.requests.window.inFlight != 0 {
			t.Fatalf("seed %d: %d bytes held, %d bytes queued, %d values in flight", seed, chunked.s.HeldBytes(), chunked.s.QueuedReplyBytes(), chunked.s.requests.window.inFlight)
		}
	}
}

func TestRepliesAreInCommandOrder(t *testing.T) {
	r := newRig(nil)
	r.hold = true
	r.feed([]byte("SET a 1\r\nGET a\r\nPING\r\nGET b\r\n"))
	if out := r.takeOutput(); out != "" {
		t.Fatalf("replied %q before anything was executed", out)
	}
	for _, i := range []int{2, 1} {
		r.s.Complete(&r.held[i].r, r.held[i].body)
	}
	r.collect()
	expect(t, r.takeOutput(), "")
	r.s.Complete(&r.held[0].r, nil)
	r.collect()
	expect(t, r.takeOutput(), "+OK\r\n$1\r\n1\r\n+PONG\r\n$-1\r\n")
}

func TestFullBoundsPendingCommands(t *testing.T) {
	r := newRig(func(l *Limits) { l.MaxPending = 3 })
	r.hold = true
	r.feed([]byte(strings.Repeat("INCR a\r\n", 10)))
	if !r.s.Full() || len(r.held) != 3 {
		t.Fatalf("Full is %v with %d requests in flight", r.s.Full(), len(r.held))
	}
	r.hold = false
	r.release()
	r.feed(nil)
	expect(t, r.takeOutput(), ":1\r\n:2\r\n:3\r\n:4\r\n:5\r\n:6\r\n:7\r\n:8\r\n:9\r\n:10\r\n")
	if r.s.Full() {
		t.Fatal("still full")
	}
}

func TestFullBoundsPendingArguments(t *testing.T) {
	for length, want := range map[int]int{maxPendingRequestBytes / 8: 8, maxPendingRequestBytes: 2} {
		r := newRig(func(*Limits) {})
		r.hold = true
		set := fmt.Sprintf("*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$%d\r\n%s\r\n", length, strings.Repeat("v", length))
		r.feed([]byte(strings.Repeat(set, want+1)))
		if !r.s.Full() || len(r.held) != want {
			t.Errorf("values of %d bytes: Full is %v with %d requests in flight", length, r.s.Full(), len(r.held))
		}
	}
}

// Each key counts against both limits. One command may exceed them.
func TestFullBoundsPendingKeys(t *testing.T) {
	const commands = 10
	keys := strings.Repeat(" k", 100)
	for _, command := range []string{
		"DEL" + keys, "MGET" + keys, "MSET" + keys + keys, `EVAL "return 1" 100` + keys,
		"MULTI\r\n" + strings.Repeat("INCR k\r\n", 100) + "EXEC",
	} {
		for _, c := range []struct{ maxPending, maxBytes, want int }{
			{250 * extraKeyWeight, 0, 3}, {10, 0, 1}, {4096, 290 * pendingCommandBytes, 3},
		} {
			r := newRig(func(l *Limits) { l.MaxPending = c.maxPending })
			r.feed([]byte(strings.Repeat(command+"\r\n", 20))) // the other windows open
			r.s.LimitCommands(c.maxBytes)
			r.hold = true
			r.feed([]byte(strings.Repeat(command+"\r\n", commands)))
			if n := len(r.held); n < 1 || n > c.want {
				t.Errorf("%.6s with %+v: %d commands are pending", command, c, n)
			}
			r.hold = false
			r.release()
			r.resume()
			if r.s.Full() || r.s.CommandBytes() != 0 {
				t.Errorf("%.6s with %+v: %d bytes remain", command, c, r.s.CommandBytes())
			}
		}
	}
}

func TestSilentCommandsYieldTheLoop(t *testing.T) {
	r := newRig(nil)
	r.s.Buffer([]byte("CLIENT REPLY OFF\r\n" + strings.Repeat("PING\r\n", 2*maxBatchCommands) + "CLIENT REPLY ON\r\n"))
	r.s.Resume(nil)
	if n := r.s.CommandsReceived(); n > maxBatchCommands {
		t.Errorf("%d commands have run in one turn", n)
	}
	r.resume()
	expect(t, r.takeOutput(), "+OK\r\n")
}

func TestFullBoundsUnsentReplies(t *testing.T) {
	r := newRig(func(l *Limits) { l.MaxOut = 1000 })
	in := r.s.Feed([]byte(strings.Repeat("COMMAND INFO get\r\n", 1000)), nil)
	if len(in) != 0 || !r.s.Full() || len(r.s.Out()) > 2000 {
		t.Fatalf("%d bytes of unsent replies accumulate", len(r.s.Out()))
	}
	if r.s.Runnable() {
		t.Fatal("runnable before the replies were sent")
	}
	r.s.Sent()
	if !r.s.Runnable() {
		t.Fatal("not runnable after the replies were sent")
	}
}

// After large values, a session requests few at a time. After small ones it requests many again.
func TestValueWindow(t *testing.T) {
	r := newRig(nil)
	large := strings.Repeat("x", 4<<20)
	r.call("SET", "large", large)
	r.call("SET", "small", "1")
	r.call("GET", "large")
	r.hold = true
	r.feed([]byte(strings.Repeat("GET small\r\n", 2000)))
	if len(r.held) != 8 {
		t.Fatalf("%d values in flight after a large one, not 8", len(r.held))
	}
	peak := 0
	for r.s.replies.len() > 0 {
		r.release()
		r.feed(nil)
		peak = max(peak, len(r.held))
	}
	if peak < 500 {
		t.Fatalf("never more than %d small values in flight", peak)
	}
}

// The core may delay a flush. A read that the same client sent after it must not overtake it.
func TestFlushIsExclusive(t *testing.T) {
	for _, flush := range []string{"FLUSHDB", "FLUSHALL"} {
		r := newRig(nil)
		r.call("SET", "a", "1")
		r.hold = true
		r.feed([]byte(flush + "\r\nGET a\r\n"))
		if n := len(r.held); n == 0 || r.held[n-1].r.Code != command.OK {
			t.Errorf("%s: %d requests, and the last is not the flush's", flush, n)
		}
		if !r.s.Full() {
			t.Errorf("%s: the session accepts input while it is in flight", flush)
		}
		r.hold = false
		r.release()
		r.feed(nil)
		expect(t, r.takeOutput(), "+OK\r\n$-1\r\n")
		expect(t, r.call("PING"), "+PONG\r\n")
	}
}

func TestListingsAreExclusive(t *testing.T) {
	r := newRig(nil)
	r.hold = true
	r.feed([]byte("SET a 1\r\nDBSIZE\r\nFLUSHALL\r\nDBSIZE\r\nPING\r\n"))
	if len(r.held) != 1 || r.held[0].r.Code != command.OK {
		t.Fatalf("%d requests before the first response, not the SET alone", len(r.held))
	}
	for i := 0; r.s.replies.len() > 0; i++ {
		if len(r.held) > maxPartsInFlight {
			t.Fatalf("%d requests at a time", len(r.held))
		}
		r.release()
		r.feed(nil)
	}
	expect(t, r.takeOutput(), "+OK\r\n:1\r\n+OK\r\n:0\r\n+PONG\r\n")
}

func TestPartialFailureFailsTheCommand(t *testing.T) {
	down := func(r *rig, keys ...string) {
		for _, k := range keys {
			r.core.Down[hashPartition(k)] = true
		}
	}
	noServer := "-" + fault.NoServer.Text() + "\r\n"
	r := newRig(nil)
	r.call("MSET", "a", "1", "b", "2")
	down(r, "b")
	expect(t, r.call("MGET", "a", "b"), noServer)
	expect(t, r.call("EXISTS", "b", "a"), noServer)
	expect(t, r.call("DBSIZE"), noServer)
	expect(t, r.call("KEYS", "*"), noServer)
	expect(t, r.call("SCAN", "0", "COUNT", "100"), noServer)
	expect(t, oneLine(r.call("DS", "KEYS")), "*4 $4 keys *1 $1 a $8 complete :0")
	// A multi-key command is atomic, so nothing was written.
	expect(t, r.call("MSET", "a", "3", "b", "4"), noServer)
	expect(t, r.call("DEL", "a", "b"), noServer)
	expect(t, r.call("GET", "a"), "$1\r\n1\r\n")
	down(r, "a")
	expect(t, r.call("GET", "a"), noServer)
}

func TestWideCommands(t *testing.T) {
	const n = 3000
	words := []string{"MSET"}
	gets, dels := []string{"MGET"}, []string{"DEL"}
	want := "*3000\r\n"
	for i := range n {
		k := strings.Repeat("k", i%7) + string(rune('A'+i%26)) + strings.Repeat("z", i/26)
		words = append(words, k, "v")
		gets, dels = append(gets, k), append(dels, k)
		want += "$1\r\nv\r\n"
	}
	r := newRig(nil)
	r.hold, r.shuffle = true, rand.New(rand.NewSource(1))
	send := func(words []string) string {
		r.feed([]byte("PING\r\n"))
		r.feed(encodeCommand(words...))
		r.feed(nil)
		for r.s.replies.len() > 0 {
			if len(r.held) > maxPartsInFlight {
				t.Fatalf("%d parts at a time", len(r.held))
			}
			r.release()
			r.feed(nil)
		}
		return strings.TrimPrefix(r.takeOutput(), "+PONG\r\n")
	}
	expect(t, send(words), "+OK\r\n")
	expect(t, send(gets), want)
	expect(t, send(dels), ":3000\r\n")
	expect(t, send([]string{"GET", "A"}), "$-1\r\n")
}

// The input buffer must not grow when every read ends in the middle of a command.
func TestPartialCommandsDoNotGrowTheBuffer(t *testing.T) {
	r := newRig(nil)
	all := strings.Repeat(string(encodeCommand("SET", "key", strings.Repeat("v", 990))), 3000)
	for peak := 0; len(all) > 0; peak = max(peak, cap(r.s.input.buf)) {
		n := min(1000, len(all))
		r.feed([]byte(all[:n]))
		all = all[n:]
		r.takeOutput()
		if peak > 8<<10 {
			t.Fatalf("%d bytes are held", peak)
		}
	}
}

// The read that completes a long value must not double its buffer, and the core need not copy a queued value again.
func TestLongValueInATransactionIsBufferedOnce(t *testing.T) {
	const valueBytes, readBytes = 1 << 20, 50_000
	r := newRig(nil)
	r.call("MULTI")
	input := slices.Concat(encodeCommand("SET", "key", strings.Repeat("v", valueBytes), "EX", "60"), encodeCommand("EXEC"))
	var batch []step.Input
	allocated := allocs.Of(func() {
		for data := range slices.Chunk(input, readBytes) {
			batch = r.s.Feed(data, batch)
		}
		r.s.Admit(nil)
		batch = r.s.Resume(batch)
	})
	// The growing buffer takes twice the value, and the queue keeps it.
	if allocated > 5*valueBytes/2 || len(batch) != 1 || !batch[0].Shared {
		t.Errorf("%d bytes are allocated for %d requests", allocated, len(batch))
	}
}

// A queued command may keep the input buffer, which later input must then leave alone.
func TestQueuedValuesSurviveLaterInput(t *testing.T) {
	rng := rand.New(rand.NewSource(1))
	lengths := []int{1, maxIdleBuffer - 100, maxIdleBuffer + 100, maxConsumedBytes - 100, maxConsumedBytes, 3 << 19}
	for trial := range require.Seeds(t, 30) {
		r := newRig(nil)
		input := encodeCommand("MULTI")
		var values []string
		for n := range 4 {
			values = append(values, strings.Repeat(strconv.Itoa(n), lengths[rng.Intn(len(lengths))]))
			input = append(input, encodeCommand("SET", strconv.Itoa(n), values[n])...)
		}
		input = append(input, encodeCommand("EXEC")...)
		read := make([]byte, []int{10_000, 64 << 10, 300_000, 2 << 20}[trial%4])
		for data := range slices.Chunk(input, len(read)) {
			r.feed(read[:copy(read, data)])
		}
		r.takeOutput()
		for n, value := range values {
			if r.call("GET", strconv.Itoa(n)) != fmt.Sprintf("$%d\r\n%s\r\n", len(value), value) {
				t.Fatalf("trial %d: value %d has changed", trial, n)
			}
		}
	}
}

func TestUnexpectedResponseIsDropped(t *testing.T) {
	r := newRig(nil)
	r.s.Complete(&step.Reply{Tag: 7 << partBits}, nil)
	r.call("PING")
	r.hold = true
	r.feed(encodeCommand("GET", "a"))
	late := r.held[0]
	r.release()
	expect(t, r.takeOutput(), "$-1\r\n")
	r.s.Complete(&late.r, nil)
	r.collect()
	expect(t, r.takeOutput(), "")
}

func TestShrinkFreesBuffers(t *testing.T) {
	r := newRig(nil)
	r.call("SET", "a", strings.Repeat("x", 1<<20))
	r.call("GET", "a")
	r.feed([]byte("*2\r\n$3\r\nGE"))
	r.s.Shrink()
	if r.s.replies.slots != nil || r.s.Out() != nil {
		t.Fatal("an idle session keeps its buffers")
	}
	r.feed([]byte("T\r\n$1\r\nz\r\n"))
	expect(t, r.takeOutput(), "$-1\r\n")
}
