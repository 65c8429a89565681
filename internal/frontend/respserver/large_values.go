package respserver

import "sync"

// values are the large values and messages that clients are being sent without copying them. What
// several clients are sent is in memory once, and counts once.
type values struct {
	answers *replyBudget
	freed   func(bytes int) // Engine.Freed
	mu      struct {
		sync.Mutex
		held map[place]*value
	}
}

func (v *values) init(a *replyBudget, freed func(bytes int)) {
	v.answers, v.freed, v.mu.held = a, freed, map[place]*value{}
}

// place is where a value lies in memory.
type place struct {
	first *byte
	bytes int
}

type value struct {
	holders int
	counts  bool // the core counts it too, until it is told that it was freed
}

func placeOf(b []byte) place { return place{&b[0], len(b)} }

// hold notes that a client is being sent b. If the core counts it, it has done so for each client.
func (v *values) hold(b []byte, counts bool) {
	v.mu.Lock()
	h := v.mu.held[placeOf(b)]
	if h == nil {
		h = new(value)
		v.mu.held[placeOf(b)] = h
		v.answers.used.Add(int64(len(b)))
	}
	h.holders++
	again := counts && h.counts
	if counts && !again {
		h.counts = true
		v.answers.lent.Add(int64(len(b)))
	}
	v.mu.Unlock()
	if again {
		v.freed(len(b))
	}
}

// drop notes that a client has got b, or never will.
func (v *values) drop(b []byte) {
	v.mu.Lock()
	h := v.mu.held[placeOf(b)]
	h.holders--
	last := h.holders == 0
	if last {
		delete(v.mu.held, placeOf(b))
		v.answers.used.Add(-int64(len(b)))
		if h.counts {
			v.answers.lent.Add(-int64(len(b)))
		}
	}
	v.mu.Unlock()
	if last && h.counts {
		v.freed(len(b))
	}
}
