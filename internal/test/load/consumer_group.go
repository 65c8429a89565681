package load

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/distributedstorage/ds/internal/test/check"
	"github.com/distributedstorage/ds/internal/test/history"
)

const groupName = "workers"

// ConsumerGroup is a stream workload that accounts for every entry. A producer adds entries, and consumers
// read them as a group and acknowledge most. No command is ever repeated.
type ConsumerGroup struct {
	Traffic

	added int // entries that the producer has sent
	done  atomic.Int64

	mu        sync.Mutex
	clock     int               // orders the starts and ends of commands
	entries   map[string]*entry // by body
	lastID    string            // of the latest XADD that was answered
	uncertain map[string]bool   // the consumers with a read of unknown outcome
}

// entry is what the clients have seen of one entry.
type entry struct {
	sent       bool
	add        history.Outcome // if sent
	id         string          // if XADD was answered
	fell       bool            // that ID was not above the previous one
	consumer   string          // that received it as new
	reads      int             // that returned it as new
	ackedAt    int             // the clock when its XACK was answered, or 0
	maybeAck   bool            // the outcome of an XACK is unknown
	missed     bool            // an XACK did not find it pending
	late       bool            // a read that began after ackedAt returned it
	wrongOwner bool            // it was in the pending list of another consumer than the one that received it
}

// storedEntry is an entry in the final state of the stream.
type storedEntry struct {
	id        string
	copies    int
	delivered bool   // the group has passed it
	owner     string // in the group's pending list, or ""
	listed    string // the consumers whose own pending lists have it
}

func (g *ConsumerGroup) key() string { return g.Prefix + "events" }

// record updates an entry's state.
func (g *ConsumerGroup) record(body string, update func(*entry)) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.entries == nil {
		g.entries = map[string]*entry{}
	}
	if g.entries[body] == nil {
		g.entries[body] = &entry{}
	}
	g.clock++
	update(g.entries[body])
}

// Prepare creates the group and the backlog.
func (g *ConsumerGroup) Prepare(ctx context.Context, address string) error {
	client := PatientClient(address, queueDatabase)
	defer client.Close()
	g.uncertain = map[string]bool{}
	err := client.XGroupCreateMkStream(ctx, g.key(), groupName, "0").Err()
	if redis.HasErrorPrefix(err, "BUSYGROUP") { // from an earlier attempt
		err = nil
	}
	for n := 0; n < g.Backlog && err == nil; n += fillBatch {
		err = g.add(ctx, client, fillBatch)
	}
	return err
}

// add adds n entries in one transaction.
func (g *ConsumerGroup) add(ctx context.Context, client *redis.Client, n int) error {
	bodies, replies := make([]string, n), make([]*redis.StringCmd, n)
	send := func(p redis.Cmdable) {
		for i := range n {
			g.added++
			name := fmt.Sprintf("event%d ", g.added)
			bodies[i] = strings.Repeat(name, jobBytes/len(name))
			replies[i] = p.XAdd(ctx, &redis.XAddArgs{Stream: g.key(), Values: []string{"body", bodies[i]}})
		}
	}
	var err error
	if n == 1 {
		send(client)
		err = replies[0].Err()
	} else {
		_, err = client.TxPipelined(ctx, func(p redis.Pipeliner) error { send(p); return nil })
	}
	outcome, _ := classify(err)
	for i, body := range bodies {
		g.record(body, func(e *entry) {
			if e.sent, e.add = true, outcome; err == nil {
				e.id = replies[i].Val()
				e.fell, g.lastID = !idBefore(g.lastID, e.id), e.id
			}
		})
	}
	return err
}

func idBefore(a, b string) bool {
	var x, y [2]uint64
	_, _ = fmt.Sscanf(a, "%d-%d", &x[0], &x[1]) // "" is 0-0
	_, _ = fmt.Sscanf(b, "%d-%d", &y[0], &y[1])
	return slices.Compare(x[:], y[:]) < 0
}

func consumerName(n int) string { return fmt.Sprint("consumer", n) }

// Run runs the producer and the consumers until ctx is done.
func (g *ConsumerGroup) Run(ctx context.Context, address string) {
	g.runClients(ctx, address, queueDatabase, queueWorkers+1, func(ctx context.Context, client *redis.Client, n, round int) {
		if n < queueWorkers {
			g.consume(ctx, client, consumerName(n), round)
		} else {
			_, _ = g.add(ctx, client, 1), g.add(ctx, client, 1) // the entries record the outcome
		}
	})
}

// consume reads entries and acknowledges them. Every fifth read leaves them pending, and every sixteenth
// returns the oldest pending ones. The consumers catch up with the producer, and then block.
func (g *ConsumerGroup) consume(ctx context.Context, client *redis.Client, consumer string, round int) {
	again, from := round%16 == 15, ">"
	if again {
		from = "0"
	}
	g.mu.Lock()
	began := g.clock
	g.mu.Unlock()
	read, err := client.XReadGroup(ctx, &redis.XReadGroupArgs{
		Group: groupName, Consumer: consumer, Streams: []string{g.key(), from}, Count: 8, Block: 100 * time.Millisecond,
	}).Result()
	if outcome, _ := classify(err); outcome == history.Unknown && !again {
		g.mu.Lock()
		g.uncertain[consumer] = true
		g.mu.Unlock()
	}
	if err != nil {
		return
	}
	for _, m := range read[0].Messages {
		body, _ := m.Values["body"].(string)
		g.record(body, func(e *entry) {
			e.late = e.late || e.ackedAt != 0 && e.ackedAt <= began
			e.wrongOwner = e.wrongOwner || e.consumer != "" && e.consumer != consumer
			if e.consumer = consumer; !again {
				e.reads++
			}
		})
		if again || round%5 != 4 {
			g.acknowledge(ctx, client, m.ID, body)
		}
	}
}

func (g *ConsumerGroup) acknowledge(ctx context.Context, client *redis.Client, id, body string) {
	n, err := client.XAck(ctx, g.key(), groupName, id).Result()
	g.done.Add(n)
	outcome, _ := classify(err)
	g.record(body, func(e *entry) {
		e.missed = e.missed || err == nil && n == 0 && !e.maybeAck
		if e.maybeAck = e.maybeAck || outcome == history.Unknown; err == nil {
			e.ackedAt = g.clock
		}
	})
}

// Completed returns the number of entries that were acknowledged.
func (g *ConsumerGroup) Completed() int64 { return g.done.Load() }

// Check reads the stream, and returns a finding for each entry that contradicts what the clients have seen.
func (g *ConsumerGroup) Check(ctx context.Context, address string) (findings []check.Finding, err error) {
	stored, err := g.readStream(ctx, address)
	if err != nil {
		return nil, fmt.Errorf("reading the stream: %w", err)
	}
	for body := range stored {
		g.record(body, func(*entry) {})
	}
	for _, body := range slices.Sorted(maps.Keys(g.entries)) {
		if rule, reason := g.entries[body].judge(stored[body], g.uncertain); reason != "" {
			name, _, _ := strings.Cut(body, " ")
			findings = append(findings, check.Finding{Rule: rule, Key: g.key() + " " + name, Reason: reason})
		}
	}
	return findings, nil
}

// readStream returns the entries by their bodies.
func (g *ConsumerGroup) readStream(ctx context.Context, address string) (map[string]storedEntry, error) {
	client := PatientClient(address, queueDatabase)
	defer client.Close()
	groups, err := client.XInfoGroups(ctx, g.key()).Result()
	if err != nil || len(groups) != 1 {
		return nil, errors.Join(err, fmt.Errorf("it has %d groups", len(groups)))
	}
	owners, listed := map[string]string{}, map[string]string{}
	for n := -1; n < queueWorkers; n++ {
		query := redis.XPendingExtArgs{Stream: g.key(), Group: groupName, Start: "-", End: "+", Count: 1 << 30}
		into := owners
		if n >= 0 {
			query.Consumer, into = consumerName(n), listed
		}
		pending, err := client.XPendingExt(ctx, &query).Result()
		if err != nil {
			return nil, err
		}
		for _, p := range pending {
			into[p.ID] += p.Consumer
		}
	}
	all, err := client.XRange(ctx, g.key(), "-", "+").Result()
	stored := map[string]storedEntry{}
	for _, m := range all {
		body, _ := m.Values["body"].(string)
		stored[body] = storedEntry{m.ID, stored[body].copies + 1, !idBefore(groups[0].LastDeliveredID, m.ID), owners[m.ID], listed[m.ID]}
	}
	return stored, err
}

// judge returns the rule that an entry violates and the reason, or "".
func (e *entry) judge(s storedEntry, uncertain map[string]bool) (check.Rule, string) {
	received, pending := e.consumer != "", s.owner != ""
	switch {
	case !e.sent, e.add == history.Failed && (s.copies > 0 || received):
		return check.NoGhost, "the entry exists, although it was never added"
	case s.copies == 0 && (e.add == history.OK || received), e.id != "" && e.id != s.id:
		return check.NoLoss, "the entry is not in the stream under its ID"
	case e.fell:
		return check.Fresh, "its ID is not above that of the previous entry"
	case s.copies > 1, e.reads > 1, e.wrongOwner:
		return check.Fresh, fmt.Sprintf("the entry is doubled: stored %d times, delivered as new %d times", s.copies, e.reads)
	case e.late:
		return check.Fresh, "the entry was delivered after its acknowledgement"
	case s.owner != s.listed:
		return check.Fresh, fmt.Sprintf("the group has it pending for %q, and the consumers' lists for %q", s.owner, s.listed)
	case e.ackedAt != 0 && pending:
		return check.NoLoss, "the entry is pending after its acknowledgement"
	case received && !s.delivered, e.missed, received && e.ackedAt == 0 && !e.maybeAck && !pending, received && pending && s.owner != e.consumer:
		return check.NoLoss, "the entry was delivered, but was not pending for its consumer"
	case !received && s.delivered && !pending:
		return check.NoLoss, "the group has skipped the entry"
	case !received && pending && !(s.delivered && uncertain[s.owner]):
		return check.NoGhost, "the entry is pending, although it was never delivered"
	}
	return "", ""
}
