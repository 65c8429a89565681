package coord

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/test/draw"
	"github.com/distributedstorage/ds/internal/test/require"
)

// run sends lines as input describes them, or events, and lets the core come to rest after each.
func (q *queueRig) run(lines ...string) {
	for _, line := range lines {
		if !q.act(strings.Fields(line)) {
			q.deliver(q.input(line))
		}
		q.settle()
	}
}

// An entry and its delivery are one write, and the consumers that stay blocked cause no further round.
func TestEntryWakesFewConsumers(t *testing.T) {
	q := newQueueRig(t)
	q.run("0 xgroup create s g $ mkstream")
	for client := 'A'; client <= 'z'; client++ {
		q.run(string(client) + " xreadgroup group g x block 0 streams s >")
	}
	q.replies, q.reads, q.writes = nil, 0, 0
	q.run("0 xadd s 1 f v")
	if got := strings.Join(q.replies, " "); got != "0=1-0 A=[s [[1-0 [f v]]]]" || q.reads != 0 || q.writes != 1 {
		t.Errorf("%s, with %d reads and %d writes", got, q.reads, q.writes)
	}
}

// A blocked reader outlasts an outage of all servers, and gets an entry that surfaces with them.
func TestReaderOutlastsAnOutage(t *testing.T) {
	q := newQueueRig(t)
	q.run("0 xadd other 1 f v", "a xread block 0 streams s $", "down", "wait 500", "surfaces s other", "up", "wait 500")
	require.Equal(t, strings.Join(q.replies, " "), "0=1-0 a=[s [[1-0 [f v]]]]")
}

// Whatever the order of reads, additions and responses, each entry is delivered once, and no consumer stays
// blocked while one of its streams has an entry for it.
func TestNoWakeupOfAReaderIsLost(t *testing.T) {
	for seed := range require.Seeds(t, uint64(150)) {
		q, rng := newQueueRig(t), rand.New(rand.NewPCG(seed, 0))
		q.run("0 xgroup create s g $ mkstream", "0 xgroup create t g $ mkstream")
		q.replies = nil
		added, waiting := map[string]int{}, map[string]string{}
		const clients = 24
		respond := func() {
			for range rng.IntN(4) {
				q.respond(rng.IntN(len(q.due) + 1))
			}
		}
		if seed%3 == 1 { // the servers lag, in some histories until all clients have sent their commands
			respond = draw.AfterBursts(rng, clients/2, respond)
		}
		for i := range clients {
			client, key := string(rune('A'+i)), []string{"s", "t"}[rng.IntN(2)]
			switch rng.IntN(5) {
			case 0:
				q.deliver(q.input(client + " xadd " + key + " 1-* f v"))
				added[key]++
			case 1:
				q.deliver(q.input(client + " xadd s 1-* f v & xadd t 1-* f v"))
				added["s"], added["t"] = added["s"]+1, added["t"]+1
			default:
				waiting[client] = []string{key + " >", "s t > >"}[rng.IntN(3)/2]
				q.deliver(q.input(client + " xreadgroup group g x count 1 block 0 streams " + waiting[client]))
			}
			respond()
		}
		q.settle()
		for key, n := range added {
			delivered := 0
			for ; slices.ContainsFunc(q.replies, func(r string) bool { return strings.Contains(r, fmt.Sprintf("%s [[1-%d ", key, delivered)) }); delivered++ {
			}
			if total := strings.Count(strings.Join(q.replies, " "), key+" [["); total != delivered {
				t.Fatalf("seed %d: %d deliveries of %d entries of %s: %q", seed, total, delivered, key, q.replies)
			}
			for client, streams := range waiting {
				replied := slices.ContainsFunc(q.replies, func(r string) bool { return r[:1] == client })
				if delivered < n && !replied && strings.Contains(streams, key) {
					t.Fatalf("seed %d: %s waits, although %s has %d entries and %d were delivered", seed, client, key, n, delivered)
				}
			}
		}
	}
}

// The key expires while the write of its TTL is in flight. The consumer gets its error, and the plain reader
// looks once and keeps waiting.
func TestExpiryDuringItsOwnWriteWakesReaders(t *testing.T) {
	q := newQueueRig(t)
	q.run("0 xgroup create s g $ mkstream", "a xreadgroup group g x block 0 streams s >", "b xread block 0 streams s $")
	q.replies = nil
	writes := q.writes
	q.deliver(q.input("0 pexpire s 1"))
	for q.writes == writes {
		q.respond(len(q.due))
	}
	q.now.Wall, q.now.Mono = q.now.Wall+5, q.now.Mono+5e6
	q.run("respond", "wait 100")
	reads := q.reads
	q.run("wait 500")
	if got := strings.Join(q.replies, " "); !strings.HasPrefix(got, "0=1 a=NOGROUP") || len(q.replies) != 2 || q.reads != reads {
		t.Errorf("%s, and %d reads while nothing changed", got, q.reads-reads)
	}
}

// A blocked consumer with CLAIM gets a pending entry as soon as that is idle enough, and not before.
func TestBlockedConsumerClaimsIdleEntry(t *testing.T) {
	const (
		plain  = "a xreadgroup group g a block 0 streams s >"
		claims = "b xreadgroup group g b block 0 claim 700 streams s >"
		add    = "0 xadd s 1 f v"
	)
	crowd := []string{add, plain}
	for client := 'A'; client <= 'Z'; client++ {
		crowd = append(crowd, string(client)+plain[1:])
	}
	for name, lines := range map[string][]string{
		"behind a crowd":           append(crowd, claims),
		"pending before":           {add, plain, claims},
		"delivered while it waits": {plain, claims, add},
		"behind other consumers":   {add, plain, plain, "c xreadgroup group g c block 0 claim 9000 streams s >", claims},
		"several streams":          {add, plain, "b xreadgroup group g b block 0 claim 700 streams t s > >"},
		"claimed meanwhile":        {add, plain, claims, "wait 300", "0 xclaim s g c 0 1"},
		"made older":               {add, plain, "b xreadgroup group g b block 0 claim 9000 streams s >", "0 xclaim s g a 0 1 idle 8300"},
		"made pending":             {add, "0 xgroup setid s g $", claims, "0 xclaim s g a 0 1 force"},
	} {
		q := newQueueRig(t)
		q.run("0 xgroup create s g $ mkstream", "0 xgroup create t g $ mkstream")
		q.run(lines...)
		q.replies = nil
		q.run("wait 690")
		early := len(q.replies)
		q.run("wait 30")
		if early > 0 || len(q.replies) != 1 || !strings.HasPrefix(q.replies[0], "b=[s [[1-0 [f v] ") {
			t.Errorf("%s: %d of the replies %q were early", name, early, q.replies)
		}
	}
}

// An entry that is acknowledged or deleted is not claimed, and the next one still is.
func TestBlockedConsumerSkipsEndedEntries(t *testing.T) {
	q := newQueueRig(t)
	q.run("0 xgroup create s g $ mkstream")
	for _, id := range []string{"1", "2", "3"} {
		q.run("0 xadd s "+id+" f v", "a xreadgroup group g a streams s >", "wait 100")
	}
	q.run("b xreadgroup group g b block 0 claim 1000 streams s >", "0 xdel s 2", "0 xack s g 1")
	q.replies = nil
	q.run("wait 2000")
	if len(q.replies) != 1 || !strings.HasPrefix(q.replies[0], "b=[s [[3-0 [f v] 10") {
		t.Errorf("the replies are %q", q.replies)
	}
}
