package resp

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/wire"
	"github.com/distributedstorage/ds/internal/test/require"
)

// scanAll follows the cursors to the end and counts how often each key is returned.
func scanAll(t *testing.T, r *rig, options ...string) (seen map[string]int, calls int) {
	seen, cursor := map[string]int{}, "0"
	for {
		calls++
		out := strings.Split(r.call(append([]string{"SCAN", cursor}, options...)...), "\r\n")
		if len(out) < 4 || out[0] != "*2" {
			t.Fatalf("SCAN replies %q", out)
		}
		for i := 5; i < len(out); i += 2 {
			seen[out[i]]++
		}
		cursor = out[2]
		if n, err := strconv.ParseUint(cursor, 10, 64); err != nil || n >= 1e14 {
			t.Fatalf("cursor %q is not exact when Lua prints it", cursor)
		}
		if cursor == "0" {
			return seen, calls
		}
	}
}

func TestScanSeesEveryKeyOnce(t *testing.T) {
	for _, n := range []int{0, 1, 30, 500, 5000} {
		for _, count := range []string{"1", "2", "10", "1000", "100000"} {
			r := newRig(nil)
			r.core.ShortPages = n == 500
			r.call("SELECT", "3")
			for i := range n {
				r.call("SET", fmt.Sprint("key:", i), "v")
			}
			seen, calls := scanAll(t, r, "COUNT", count)
			for k, times := range seen {
				if times != 1 {
					t.Errorf("%d keys, COUNT %s: %s seen %d times", n, count, k, times)
				}
			}
			if len(seen) != n {
				t.Errorf("%d keys, COUNT %s: saw %d", n, count, len(seen))
			}
			c, _ := strconv.Atoi(count)
			if calls > n/c+2 {
				t.Errorf("%d keys, COUNT %s: %d calls", n, count, calls)
			}
		}
	}
}

// SCAN returns every key that exists throughout the iteration, however other keys change.
func TestScanWhileKeysChange(t *testing.T) {
	r := newRig(nil)
	for i := range 500 {
		r.call("SET", fmt.Sprint("stay:", i), "v")
	}
	found, cursor := map[string]bool{}, "0"
	for round := 0; ; round++ {
		out := strings.Split(r.call("SCAN", cursor, "COUNT", "7"), "\r\n")
		for i := 5; i < len(out); i += 2 {
			found[out[i]] = true
		}
		r.call("SET", fmt.Sprint("new:", round), "v")
		r.call("DEL", fmt.Sprint("new:", round-3))
		if cursor = out[2]; cursor == "0" {
			break
		}
	}
	for i := range 500 {
		if k := fmt.Sprint("stay:", i); !found[k] {
			t.Errorf("%s was not found", k)
		}
	}
}

func TestScanQueriesFewPartitions(t *testing.T) {
	r := newRig(nil)
	for i := range 20_000 {
		r.call("SET", fmt.Sprint("key:", i), "v")
	}
	r.core.Lists = 0
	r.call("SCAN", "0", "COUNT", "10")
	if r.core.Lists != 1 {
		t.Errorf("%d partitions queried for ten keys", r.core.Lists)
	}
}

func TestListingsOfFewKeysTakeFewRequests(t *testing.T) {
	r := newRig(nil)
	for i := range 10 {
		r.call("SET", fmt.Sprint("key:", i), "v")
	}
	for _, line := range []string{"KEYS key:*", "SCAN 0 COUNT 100", "RANDOMKEY", "DS KEYS"} {
		r.core.Lists = 0
		r.call(strings.Fields(line)...)
		if r.core.Lists > 4 {
			t.Errorf("%s takes %d requests", line, r.core.Lists)
		}
	}
}

func TestVisibleKeysContinueAfterAnUnavailablePartition(t *testing.T) {
	r := newRig(nil)
	var keys [kv.Partitions]int
	for i := range 3000 {
		r.call("SET", strconv.Itoa(i), "v")
		keys[hashPartition(strconv.Itoa(i))]++
	}
	for i, p := range []kv.Partition{0, 500, kv.Partitions - 1} {
		r.core.Down, r.core.ShortPages = map[kv.Partition]bool{p: true}, i == 0
		out := oneLine(r.call("DS", "KEYS"))
		if !strings.HasPrefix(out, fmt.Sprintf("*4 $4 keys *%d $", 3000-keys[p])) || !strings.HasSuffix(out, " complete :0") {
			t.Errorf("without partition %d, DS KEYS replies %.20q … %q", p, out, out[len(out)-20:])
		}
	}
}

func TestKeysAndCountsPageThroughPartitions(t *testing.T) {
	r := newRig(nil)
	// One partition gets more keys than one page holds.
	n := 0
	for i := 0; n < keysPerRange+100; i++ {
		if k := strconv.Itoa(i); hashPartition(k) == 5 {
			r.call("SET", k, "v")
			n++
		}
	}
	expect(t, r.call("DBSIZE"), ":"+strconv.Itoa(n)+"\r\n")
	if out := r.call("KEYS", "*"); !strings.HasPrefix(out, "*"+strconv.Itoa(n)+"\r\n") {
		t.Errorf("KEYS replies %.20q", out)
	}
	out := oneLine(r.call("DS", "KEYS"))
	if !strings.HasPrefix(out, "*4 $4 keys *"+strconv.Itoa(n)+" $") || !strings.HasSuffix(out, " $8 complete :1") {
		t.Errorf("DS KEYS replies %.20q … %q", out, out[len(out)-20:])
	}
}

func TestReplyOverTheLimitIsAnError(t *testing.T) {
	r := newRig(func(l *Limits) { l.MaxReply = 100 })
	for i := range 50 {
		r.call("SET", strconv.Itoa(i), strings.Repeat("v", 60))
	}
	expect(t, r.call("KEYS", "*"), "-"+errReplyTooLong+": use SCAN\r\n")

	expect(t, r.call("PING"), "+PONG\r\n")
}

func TestDBSizeLocksOnlyIfPartitionsStayLeft(t *testing.T) {
	for partialCounts := range maxCountSetbacks + 2 {
		r := newRig(nil)
		r.call("MSET", "a", "1", "b", "2", "c", "3")
		r.core.Hinted = map[kv.Partition]bool{hashPartition("a"): true}
		counts, locks := 0, false
		for requests := r.s.Feed(encodeCommand("DBSIZE"), nil); len(requests) > 0; requests = r.s.Resume(nil) {
			in := &requests[0]
			if in.Op == step.OpCount {
				if counts == partialCounts {
					r.core.Hinted = nil
				}
				counts++
			}
			locks = locks || in.Op == step.OpMultiKey
			reply, body := r.core.Execute(in)
			r.s.Complete(&reply, body)
		}
		expect(t, string(r.s.Out()), ":3\r\n")
		require.Equal(t, locks, partialCounts > maxCountSetbacks)
	}
}

// A backup must have the definitions of indexes. An application that deletes all listed keys must not meet them.
func TestOnlyToolsListTheKeyOfIndexes(t *testing.T) {
	r := newRig(nil)
	r.callLines("DS ANYSIZE | HSET " + command.IndexesKey + " i definition | SET k v")
	for _, isTool := range []bool{true, false} {
		for _, line := range []string{"KEYS *", "SCAN 0 COUNT 100", "DS KEYS"} {
			require.Equal(t, strings.Contains(r.callLines(line), command.IndexesKey), isTool)
		}
		for _, r.core.Hinted = range []map[kv.Partition]bool{nil, {hashPartition(command.IndexesKey): true}} {
			require.Equal(t, r.callLines("DBSIZE") == ":2", isTool)
		}
		r.s = New(1, r.limits, r.host)
	}
}

// The pages from before a SWAPDB are of another database, so the listing starts again, with the same filters.
func TestSwapDuringAListing(t *testing.T) {
	for _, line := range []string{"KEYS *e*", "DS KEYS"} {
		r := newRig(nil)
		r.callLines("DS ANYSIZE | HSET " + command.IndexesKey + " i definition | MSET e1 v e2 v e3 v other v a v")
		r.s = New(1, r.limits, r.host)
		want := r.callLines(line)

		r.hold = true
		r.callLines(line)
		first := &r.held[0]
		first.r.StoredDB = 1
		first.r.N = int64(kv.Partition(kv.Partitions / 2).First())
		first.body = wire.AppendEntry(nil, &wire.Entry{Head: kv.Head{Kind: kv.Live}, Key: []byte("swapped")})
		r.hold = false
		r.release()
		r.resume()
		expect(t, oneLine(r.takeOutput()), want)
	}
}
