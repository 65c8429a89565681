package check

import (
	"fmt"
	"math/rand/v2"
	"slices"

	"github.com/distributedstorage/ds/internal/test/history"
)

// planted selects the bugs of a toy store.
type planted struct {
	earlyOff      bool // hints are not replayed to a returning server
	bufferDropped bool // a router restart loses buffered writes
	lateOff       bool // reads do not repair a replica that silently lost a record
	headOfLine    bool // all requests wait while any server is down
}

type record struct {
	version int
	value   string
}

// toy is a model store with three servers, two replicas, hints and a buffer. Tests plant bugs in it to
// verify the checker.
type toy struct {
	planted
	version int
	now     int64
	up      [3]bool
	held    [3]map[string]record
	hints   [3]map[string]bool
	journal map[string]record // records with a pending hint
	outages []Outage
}

func newToy(p planted) *toy {
	t := &toy{planted: p, up: [3]bool{true, true, true}, journal: map[string]record{}}
	for s := range 3 {
		t.held[s], t.hints[s] = map[string]record{}, map[string]bool{}
	}
	return t
}

func copiesOf(key string) [2]int {
	home := int(key[len(key)-1]) % 3
	return [2]int{home, (home + 1) % 3}
}

func (t *toy) write(key, value string) {
	t.version++
	for _, s := range copiesOf(key) {
		if t.up[s] {
			t.held[s][key] = record{t.version, value}
			delete(t.hints[s], key)
			continue
		}
		t.hints[s][key] = true
		t.journal[key] = record{t.version, value}
	}
	t.settle(key)
}

// settle removes the key from the journal once it has no pending hints.
func (t *toy) settle(key string) {
	c := copiesOf(key)
	if !t.hints[c[0]][key] && !t.hints[c[1]][key] {
		delete(t.journal, key)
	}
}

// read queries the running replicas and repairs stale ones. ok is false if there is no authoritative source
// for the key.
func (t *toy) read(key string) (value string, ok bool) {
	newest, ok := t.journal[key]
	for _, s := range copiesOf(key) {
		if !t.up[s] {
			continue
		}
		ok = true
		if r := t.held[s][key]; r.version > newest.version {
			newest = r
		}
	}
	t.readRepair(key, newest)
	return newest.value, ok
}

func (t *toy) readRepair(key string, newest record) {
	for _, s := range copiesOf(key) {
		if !t.lateOff && t.up[s] && t.held[s][key].version < newest.version && !t.hints[s][key] {
			t.held[s][key] = newest
		}
	}
}

func (t *toy) start(s int) {
	t.up[s] = true
	for i := range t.outages {
		if t.outages[i].Server == s {
			t.outages[i].To = min(t.outages[i].To, t.now)
		}
	}
	if t.earlyOff {
		return
	}
	for key := range t.hints[s] {
		t.held[s][key] = t.journal[key]
		delete(t.hints[s], key)
		t.settle(key)
	}
}

// restartRouter loses nothing, unless bufferDropped is set. Then it loses every record that no server
// holds.
func (t *toy) restartRouter() {
	if !t.bufferDropped {
		return
	}
	for key, r := range t.journal {
		c := copiesOf(key)
		if t.held[c[0]][key].version < r.version && t.held[c[1]][key].version < r.version {
			delete(t.journal, key)
			delete(t.hints[c[0]], key)
			delete(t.hints[c[1]], key)
		}
	}
}

// final returns the state of the keys on each server.
func (t *toy) final(keys []string) Final {
	final := Final{}
	for _, key := range keys {
		var k Key
		for _, s := range copiesOf(key) {
			r := t.held[s][key]
			kind := "live"
			if r.value == "" {
				kind = "none"
			}
			k.Replicas = append(k.Replicas, Replica{
				Server: s, Known: true, HintPending: t.hints[s][key], Kind: kind,
				Version: fmt.Sprint(r.version), Checksum: r.value, Value: r.value,
			})
		}
		final[key] = k
	}
	return final
}

// run drives the toy as the chaos command drives the real store, and returns the history and final state.
// lost is a key that one replica lost silently.
func (t *toy) run(seed uint64) (ops []history.Operation, final Final, lost string) {
	rng := rand.New(rand.NewPCG(seed, 0))
	keys := []string{"key-0", "key-1", "key-2", "key-3", "key-4", "key-5"}
	down := [][]int{{}, {0}, {}, {1, 2}, {1}, {}, {0, 1, 2}, {0, 2}, {2}, {}}
	for phase, away := range down {
		if phase == 4 || phase == 7 {
			t.restartRouter()
		}
		t.setDown(away)
		for i := range 40 {
			ops = append(ops, t.operate(rng, keys[:6], fmt.Sprintf("%d.%d", phase, i)))
		}
		for i := range 3 { // written once, so that no later write hides a loss
			keys = append(keys, fmt.Sprintf("once-%d-%d", phase, i))
			ops = append(ops, t.record(history.Write, keys[len(keys)-1], "only once"))
		}
	}
	lost = "key-9"
	ops = append(ops, t.record(history.Write, lost, "only once"))
	for s := range 3 {
		if _, ok := t.held[s][lost]; ok {
			delete(t.held[s], lost)
			break
		}
	}
	for _, key := range append(keys, lost) {
		ops = append(ops, t.record(history.Read, key, ""))
	}
	return ops, t.final(append(keys, lost)), lost
}

// setDown stops the given servers and starts the others.
func (t *toy) setDown(away []int) {
	for s := range 3 {
		if isAway := slices.Contains(away, s); isAway {
			t.up[s] = false
			t.outages = append(t.outages, Outage{Span{t.now, never}, s, "kill"})
		} else if !t.up[s] {
			t.start(s)
		}
	}
}

func (t *toy) operate(rng *rand.Rand, keys []string, value string) history.Operation {
	key := keys[rng.IntN(len(keys))]
	switch rng.IntN(10) {
	case 0:
		return t.record(history.Delete, key, "")
	case 1, 2, 3, 4:
		return t.record(history.Read, key, "")
	}
	return t.record(history.Write, key, value)
}

func (t *toy) record(kind history.Kind, key, value string) history.Operation {
	t.now += 10
	op := history.Operation{Kind: kind, Key: key, Value: value, Invoke: t.now, Return: t.now + 5}
	if t.headOfLine && t.up != [3]bool{true, true, true} {
		t.now += 1000
		op.Return = t.now
	}
	if kind == history.Read {
		var ok bool
		if op.Value, ok = t.read(key); !ok {
			op.Outcome = history.Failed
		}
	} else {
		t.write(key, value)
	}
	return op
}
