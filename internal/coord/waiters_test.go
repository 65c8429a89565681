package coord

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/test/casefile"
	"github.com/distributedstorage/ds/internal/test/draw"
	"github.com/distributedstorage/ds/internal/test/require"
)

// TestWaiters runs rounds/testdata/waiters. A case is a sequence of steps, and its result lists the replies
// after each step that has some. A step is the simultaneous commands of clients, or one of these events:
//
//	wait 100   100 ms pass
//	down, up   all servers disconnect or connect
//	respond    the servers and the journal respond to the requests so far
//	failed     the journal fails
//	surfaces x y  the servers get a copy of y as x, without the router
//	fenced     the router stops serving
//	count      shows the reads and writes since the last count
//
// After each step, the servers and the journal respond until the core is at rest, unless it ends with "…".
func TestWaiters(t *testing.T) {
	casefile.Run(t, "rounds/testdata/waiters", func(t *testing.T, events string) string {
		q := newQueueRig(t)
		var trace []string
		for part := range strings.SplitSeq(events, " | ") {
			part, held := strings.CutSuffix(part, "…")
			if part == "count" {
				q.replies = append(q.replies, fmt.Sprintf("%d reads, %d writes", q.reads, q.writes))
				q.reads, q.writes = 0, 0
			} else if !q.act(strings.Fields(part)) {
				var in []step.Input
				for line := range strings.SplitSeq(part, ", ") {
					in = append(in, q.input(line))
				}
				q.deliver(in...)
			}
			if !held {
				q.settle()
			}
			if len(q.replies) > 0 {
				trace, q.replies = append(trace, strings.Join(q.replies, " ")), nil
			}
		}
		if n := q.core.work.Waiters.Blocked; n > 0 {
			trace = append(trace, fmt.Sprint(n, " blocked"))
		}
		return strings.Join(trace, " | ")
	})
}

// Idle waiters cause no I/O and no extra ticks, and a push serves only the oldest.
func TestThousandIdleWaiters(t *testing.T) {
	q := newQueueRig(t)
	for n := range step.ConnID(1000) {
		in := q.input("a brpop high low 0")
		in.Conn = 1000 + n
		q.deliver(in)
		q.settle()
	}
	if w := &q.core.work; q.reads != 2 || w.Waiters.Blocked != 1000 || w.Requests.Live+w.Ops.Live > 0 {
		t.Fatalf("%d reads, %d blocked, %d requests, %d operations", q.reads, w.Waiters.Blocked, w.Requests.Live, w.Ops.Live)
	}
	for n := range 1000 {
		q.deliver(q.input("p lpush low x"))
		q.settle()
		if want := fmt.Sprintf("[p=1 %c=[low x]]", 1000+n); fmt.Sprint(q.replies) != want {
			t.Fatalf("push %d: replies %v, want %s", n, q.replies, want)
		}
		q.replies = nil
	}
	if err := q.core.Idle(); err != nil || q.reads > 3 {
		t.Errorf("%d reads; %v", q.reads, err)
	}
}

// Under random commands and delays, each element reaches one client or stays in a list, and no client waits
// for a list that has one.
func TestWaitersAccountForEveryElement(t *testing.T) {
	element := regexp.MustCompile(`e\d+`)
	for seed := range require.Seeds(t, uint64(40)) {
		q, random := newQueueRig(t), rand.New(rand.NewPCG(seed, 0))
		pending, seen, pushed := map[byte]string{}, map[string]int{}, 0
		collect := func() {
			for _, reply := range q.replies {
				for _, e := range element.FindAllString(reply, -1) {
					if !strings.Contains(pending[reply[0]], "move") {
						seen[e]++
					}
				}
				delete(pending, reply[0])
			}
			q.replies = nil
		}
		const clients = 8
		countStep := draw.AfterBursts(random, clients, func() {
			for range 1 + random.IntN(4) {
				q.respond(random.IntN(len(q.due) + 1))
			}
		})
		for range 140 {
			client := byte('a' + random.IntN(clients))
			if line := randomQueueCommand(random, pending[client], &pushed); line != "" {
				if pending[client] == "" {
					pending[client] = line
				}
				q.deliver(q.input(string(client) + " " + line))
			}
			countStep()
			collect()
		}
		q.settle()
		q.wait(100)
		collect()
		for _, key := range []string{"x", "y", "z"} {
			q.deliver(q.input("r lrange " + key + " 0 -1"))
			q.settle()
			for client, line := range pending {
				if q.replies[0] != "r=[]" && (strings.HasPrefix(line, "blmove "+key) || !strings.Contains(line, "move") && strings.Contains(line, " "+key)) {
					t.Errorf("seed %d: %c waits in %q although %s is %s", seed, client, line, key, q.replies[0])
				}
			}
			collect()
		}
		for n := range pushed {
			if e := fmt.Sprint("e", n); seen[e] != 1 {
				t.Fatalf("seed %d: %s was seen %d times", seed, e, seen[e])
			}
		}
		if got := q.core.work.Waiters.Blocked; got != len(pending) {
			t.Fatalf("seed %d: %d clients are blocked, but these have no reply: %v", seed, got, pending)
		}
	}
}

// randomQueueCommand returns a client's next line, or "". pending is its command in progress, or "".
func randomQueueCommand(random *rand.Rand, pending string, pushed *int) string {
	if pending != "" {
		return []string{"closes", "cancels", "", "", "", ""}[random.IntN(6)]
	}
	keys := random.Perm(3)
	a, b := string("xyz"[keys[0]]), string("xyz"[keys[1]])
	next := func() string { *pushed++; return fmt.Sprint(" e", *pushed-1) }
	switch random.IntN(8) {
	case 0:
		return "lpush " + a + next() + next()
	case 1:
		return "rpush " + a + next() + " & lpush " + b + next()
	case 2:
		return "lpop " + a
	case 3:
		return "lmove " + a + " " + b + " left left"
	case 4:
		return "blmove " + min(a, b) + " " + max(a, b) + " left right 0"
	case 5:
		return "blmpop 0.05 2 " + a + " " + b + " left count 2"
	}
	return "brpop " + a + " " + b + " 0"
}

// One push feeds more waiters than a round can serve. The attempt at which the round stops keeps its turn.
func TestWaitersKeepTheirOrderAcrossRounds(t *testing.T) {
	const waiters = 1000
	q, push := newQueueRig(t), "p lpush low"
	for n := range step.ConnID(waiters) {
		in := q.input("a brpop low 0")
		in.Conn = 1000 + n
		q.deliver(in)
		q.settle()
		push += fmt.Sprint(" ", n)
	}
	q.deliver(q.input(push))
	q.settle()
	for n := range waiters {
		if want := fmt.Sprintf("%c=[low %d]", 1000+n, n); !slices.Contains(q.replies, want) {
			t.Fatalf("waiter %d did not get element %d", n, n)
		}
	}
}
