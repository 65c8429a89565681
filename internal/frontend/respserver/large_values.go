package respserver

import (
	"sync"

	"github.com/distributedstorage/ds/internal/frontend/resp"
)

// sharedValues reference-counts the large values and messages that are sent to clients without copying. A
// value that is sent to several clients is in memory once, and is charged once.
type sharedValues struct {
	budget *replyBudget
	freed  func(bytes int) // Engine.Freed
	mu     struct {
		sync.Mutex
		held map[valueKey]*sharedValue
	}
}

func (v *sharedValues) init(a *replyBudget, freed func(bytes int)) {
	v.budget, v.freed, v.mu.held = a, freed, map[valueKey]*sharedValue{}
}

// valueKey identifies a value by its address and length.
type valueKey struct {
	first *byte
	bytes int
}

type sharedValue struct {
	refs   int
	budget resp.Budget // the core counts one of resp.CoreBudget until Engine.Freed is called
}

func keyOf(b []byte) valueKey { return valueKey{&b[0], len(b)} }

// acquire records that b is being sent to a client. With resp.CoreBudget, the core has charged b once
// per client, and acquire refunds the duplicates.
func (v *sharedValues) acquire(b []byte, budget resp.Budget) {
	v.mu.Lock()
	h := v.mu.held[keyOf(b)]
	if h == nil {
		h = new(sharedValue)
		v.mu.held[keyOf(b)] = h
		v.budget.used.Add(int64(len(b)))
	}
	h.refs++
	again := budget == resp.CoreBudget && h.budget == resp.CoreBudget
	if budget > h.budget {
		v.budget.countAgainst(budget, int64(len(b)))
		v.budget.countAgainst(h.budget, -int64(len(b)))
		h.budget = budget
	}
	v.mu.Unlock()
	if again {
		v.freed(len(b))
	}
}

// release records that b was written to a client, or dropped.
func (v *sharedValues) release(b []byte) {
	v.mu.Lock()
	h := v.mu.held[keyOf(b)]
	h.refs--
	last := h.refs == 0
	if last {
		delete(v.mu.held, keyOf(b))
		v.budget.used.Add(-int64(len(b)))
		v.budget.countAgainst(h.budget, -int64(len(b)))
	}
	v.mu.Unlock()
	if last && h.budget == resp.CoreBudget {
		v.freed(len(b))
	}
}
