package search

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/distributedstorage/ds/internal/test/draw"
	"github.com/distributedstorage/ds/internal/test/require"
)

// backlogChanges is at least the number of changes that fit into the smaller budget for backlogs.
const backlogChanges = 20

// maxCalmMillis bounds a search while the store has no fault: about a hundred round trips.
const maxCalmMillis = 400

// moment is the content of the store from one burst of transactions to the next.
type moment struct {
	since   int64
	records map[string]*record
}

// model writes to a fakeStore without a pause, and keeps each of its states. The store's lock guards it.
type model struct {
	*rig
	random  *rand.Rand
	history []moment

	keys                             int
	pagedRate, expiryRate, breakRate float64
}

// TestSearchesShowOneMoment compares each reply with the states between its call and its arrival. The writers are
// faster than a round trip, and yet no search may fail.
func TestSearchesShowOneMoment(t *testing.T) {
	for seed := range require.Seeds(t, uint64(80)) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { runModel(t, seed, 3*time.Millisecond) })
		})
	}
}

func pick[T any](random *rand.Rand, options ...T) T { return options[random.IntN(len(options))] }

func runModel(t *testing.T, seed uint64, latency time.Duration) {
	random := rand.New(rand.NewPCG(seed, 2))
	store := newFakeStore(seed)
	store.latency = latency
	store.pageKeys = pick(random, 2, 100)
	store.refusalRate = pick(random, 0, 0.05)
	m := &model{random: random, keys: pick(random, 3, 12), history: []moment{{}}}
	m.pagedRate = pick(random, 0, 0.5, 1)
	m.expiryRate = pick(random, 0, 0.3)
	m.breakRate = pick(random, 0, 0.01)
	pause := pick(random, latency/4, 10*latency)
	m.rig = startRig(t, store, func(s *indexer) { s.budget.Backlogs = pick[int64](random, 4000, 1<<20) })
	hasBursts := seed%3 == 1
	if hasBursts && pause > latency { // a backlog that overflows during each comparison starves the searches
		m.keys = 2 * backlogChanges
	}
	m.create("a")
	m.create("ab") // overlaps with the other

	var done atomic.Bool
	var writer, searchers sync.WaitGroup
	writer.Go(func() {
		for !done.Load() {
			writes := 1
			if hasBursts {
				writes = draw.Burst(random, backlogChanges)
			}
			store.locked(func() { m.writeBurstLocked(writes) })
			pass(time.Duration(writes) * pause)
		}
	})
	for i, name := range []string{"a", "a", "ab"} {
		searchers.Go(func() {
			lags := rand.New(rand.NewPCG(seed, uint64(3+i)))
			for n := 0; n < 25 && !t.Failed(); n++ {
				m.checkSearch(name, (n+i)%3 != 0, n%2 == 1)
				lag := time.Duration(n%7) * latency
				if hasBursts {
					lag = time.Duration(draw.Burst(lags, backlogChanges)) * pause
				}
				pass(lag)
			}
		})
	}
	searchers.Wait()
	done.Store(true)
	writer.Wait()
	for range 3 { // the remaining keys expire without a write
		pass(13 * latency)
		m.checkSearch("a", false, false)
	}
}

// writeBurstLocked runs transactions without a cut or a read between them.
func (m *model) writeBurstLocked(count int) {
	for range count {
		m.writeLocked()
	}
	m.history = append(m.history, moment{since: readStoreClock(), records: maps.Clone(m.store.records)})
}

// writeLocked runs one transaction.
func (m *model) writeLocked() {
	from, to := m.pickKey(), m.pickKey()
	switch chance := m.random.Float64(); {
	case chance < 0.05:
		m.store.setLocked(from, nil)
	case chance < 0.1:
		m.store.setLocked(from, &record{}) // a string
	default: // a transfer
		amount := m.random.IntN(100)
		m.addLocked(from, -amount)
		m.addLocked(to, amount)
	}
	if m.random.Float64() < m.breakRate {
		m.store.breakLogLocked()
	}
}

func (m *model) pickKey() string {
	n := m.random.IntN(m.keys)
	return fmt.Sprint([]string{"a", "ab"}[n%2], n)
}

func (m *model) addLocked(key string, amount int) {
	if old := m.store.records[key]; old != nil {
		balance, _ := strconv.Atoi(old.fields["n"])
		amount += balance
	}
	r := hash("n", fmt.Sprint(amount), "t", pick(m.random, "x", "x", "y"), "u", "other")
	r.paged = m.random.Float64() < m.pagedRate
	soon := func() int64 { return readStoreClock() + 1 + m.random.Int64N(100) }
	if m.random.Float64() < m.expiryRate {
		r.expiry = soon()
	}
	if m.random.Float64() < m.expiryRate {
		at := soon()
		r.fieldExpires = map[string]int64{"u": at, "t": at + m.random.Int64N(5)}
	}
	m.store.setLocked(key, r)
}

func (m *model) checkSearch(name string, withContent, descending bool) {
	command := "ft.search " + name + " @t:{x} LIMIT 0 100"
	if !withContent {
		command += " NOCONTENT"
	}
	if descending {
		command += " SORTBY t DESC" // in which all hits are equal
	}
	var first int
	m.store.locked(func() { first = len(m.history) })
	called := readStoreClock()
	reply := m.ask(command)
	m.store.Lock()
	defer m.store.Unlock()
	if took := readStoreClock() - called; took > maxCalmMillis && m.breakRate+m.store.refusalRate == 0 {
		m.t.Errorf("%s starved for %d ms", command, took)
		return
	}
	got := flatten(reply)
	var states []string
	for i := first - 1; i < len(m.history); i++ {
		until := readStoreClock()
		if i+1 < len(m.history) {
			until = m.history[i+1].since
		}
		for now := max(called, m.history[i].since); now <= until; now++ {
			want := m.history[i].search(name, withContent, descending, now, m.store.durable)
			if got == want {
				return
			}
			states = append(states, want)
		}
	}
	states = slices.Compact(states)
	m.t.Errorf("%s returned\n%s\nbut the store went through\n%s", command, got, strings.Join(states[:min(len(states), 20)], "\n"))
}

// search returns the reply that the query should have at a time. A key may be hidden only by a durable time.
func (m moment) search(prefix string, withContent, descending bool, now, durable int64) string {
	keys := slices.SortedFunc(maps.Keys(m.records), func(a, b string) int { return int(m.records[a].seq) - int(m.records[b].seq) })
	if descending {
		slices.Reverse(keys)
	}
	var hits []string
	for _, key := range keys {
		r := m.records[key]
		tagExpiry := r.fieldExpires["t"]
		if !strings.HasPrefix(key, prefix) || r.fields["t"] != "x" || tagExpiry != 0 && tagExpiry <= now {
			continue
		}
		d := r.document(now)
		if d == nil && r.expiry > durable {
			return "(a key has expired, but may return)"
		}
		if d == nil {
			continue
		}
		hit := key
		for name, value := range d.Fields() {
			if withContent {
				hit += fmt.Sprintf(" %s %s", name, value)
			}
		}
		hits = append(hits, hit)
	}
	return strings.Join(append([]string{fmt.Sprint(len(hits))}, hits...), " ")
}
