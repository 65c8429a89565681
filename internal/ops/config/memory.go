package config

import (
	"github.com/KimMachineGun/automemlimit/memlimit"

	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/sys/size"
)

// auto is the value that derives a memory budget from the memory limit of the process.
const auto = "auto"

// fallbackMemory is the memory limit to assume if it can't be determined, in bytes.
const fallbackMemory = 1 << 30

// memoryLimit returns the cgroup limit of this process, or else the machine's memory, in bytes.
var memoryLimit = func() int64 {
	limit, err := memlimit.ApplyFallback(memlimit.FromCgroup, memlimit.FromSystem)()
	if err != nil || limit == 0 || limit > 1<<50 {
		return fallbackMemory
	}
	return int64(limit)
}

// Split divides the memory budget for large values, in bytes: half for received requests, half for values
// read for replies and repairs. Each half admits one value that exceeds it, if that value is alone.
//
// Three things are not counted: buffers of partially received values, which double as they fill and so may
// exceed the first half by as much again; two values for each server whose link stalls in the middle of
// them; and journal writes, where a record takes up to seven times its length while it is sorted into
// files.
func Split(large int64) (requests, reads int64) { return large - large/2, large / 2 }

// maxAutoValue caps --max-value=auto, in bytes. A router with 1 GiB of memory survives all clients sending
// such values while a server is down (see e2e/memory_test.go), but not values twice as large.
const maxAutoValue = 32 << 20

// maxValueSize parses --max-value.
func (r *routerFlags) maxValueSize(f *validator) int64 {
	high := int64(64 << 20)
	if r.MaxValue == auto {
		high = maxAutoValue
	}
	return f.sizeOrAuto("max-value", r.MaxValue, 32, 1, high)
}

// largeBudget parses --large-budget. It stores the share for reads in c, and returns the share for
// requests.
func (r *routerFlags) largeBudget(f *validator, c *step.Config) (requests int64) {
	large := f.sizeOrAuto("large-budget", r.LargeBudget, 4, 1<<20, 64<<30)
	if large < c.MaxValue {
		if r.LargeBudget != auto {
			f.add("large-budget", "%s is below --max-value (%s): raise it, so that every value fits",
				size.Format(large), size.Format(c.MaxValue))
		}
		large = c.MaxValue
	}
	requests, c.LargeBytes = Split(large)
	return requests
}

// maxAutoReplyBudget caps --answer-budget=auto, in bytes. Replies that clients read promptly need little
// memory.
const maxAutoReplyBudget = 64 << 20

// replyBudget parses --answer-budget.
func (r *routerFlags) replyBudget(f *validator) int64 {
	high := int64(64 << 30)
	if r.AnswerBudget == auto {
		high = maxAutoReplyBudget
	}
	return f.sizeOrAuto("answer-budget", r.AnswerBudget, 16, 1<<20, high)
}

// maxAutoPageCache caps --page-cache=auto, in bytes. Without a cgroup limit, the router shares the machine's
// memory with other processes.
const maxAutoPageCache = 1 << 30

// pageCache parses --page-cache.
func (r *routerFlags) pageCache(f *validator) int64 {
	high := int64(64 << 30)
	if r.PageCache == auto {
		high = maxAutoPageCache
	}
	return f.sizeOrAuto("page-cache", r.PageCache, 8, 1<<20, high)
}

const (
	// MaxTransactionBudget is the largest --transaction-budget, in bytes. A transaction commits as one
	// Pebble batch, which must be smaller.
	MaxTransactionBudget = 4 << 30
	// maxAutoTransactionBudget caps --transaction-budget=auto. A commit is one step of the core, which must
	// end before the servers' and the leader's timeouts.
	maxAutoTransactionBudget = 1 << 30
	// Below smallMemory, auto is 3/8 instead of 1/2: the program and its memtables take about 60 MiB.
	smallMemory = 512 << 20
)

// transactionBudget parses --transaction-budget. scriptBytes is --script-bytes, or 0.
func (r *routerFlags) transactionBudget(f *validator, scriptBytes int64) int64 {
	budget := f.sizeOrAuto("transaction-budget", r.TransactionBudget, 2, 1<<20, MaxTransactionBudget)
	if r.TransactionBudget == auto {
		if memoryLimit() < smallMemory {
			budget -= budget / 4
		}
		return max(min(budget, maxAutoTransactionBudget), scriptBytes)
	}
	if budget < scriptBytes {
		f.warn("script-bytes", "%s has no effect, because --transaction-budget is only %s", size.Format(scriptBytes), size.Format(budget))
	}
	return budget
}

// sizeOrAuto parses a size. For auto it returns 1/part of the memory limit, clamped to the same bounds.
func (f *validator) sizeOrAuto(setting, text string, part, low, high int64) int64 {
	if text != auto {
		return f.size(setting, text, low, high)
	}
	return min(max(memoryLimit()/part, low), high)
}
