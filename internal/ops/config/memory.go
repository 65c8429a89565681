package config

import (
	"github.com/KimMachineGun/automemlimit/memlimit"

	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/sys/size"
)

// auto stands for a share of the memory that this process may use.
const auto = "auto"

// fallbackMemory is taken for the limit where none can be found out, in bytes.
const fallbackMemory = 1 << 30

// memoryLimit is the limit of this process's cgroup, else the machine's memory, in bytes.
var memoryLimit = func() int64 {
	limit, err := memlimit.ApplyFallback(memlimit.FromCgroup, memlimit.FromSystem)()
	if err != nil || limit == 0 || limit > 1<<50 {
		return fallbackMemory
	}
	return int64(limit)
}

// Split divides the memory for large values, in bytes: half for requests that have come, half for
// values that are read for answers and repairs. In each half one value may pass alone that is
// longer.
//
// Three things are not counted: buffers of values that have come in part, which double as they fill and
// so may pass the first half by as much again; two values for each server whose link stalls in the middle
// of them; and what the journal writes, where a record takes up to seven times its length while it is
// sorted into files.
func Split(large int64) (requests, reads int64) { return large - large/2, large / 2 }

// mostValue is the longest value that a router takes by itself, in bytes. With 1 GiB of memory it
// survives clients who all send such values while a server is away: see e2e/memory_test.go. It does
// not with twice as much.
const mostValue = 32 << 20

// longest reads the length of the longest value.
func (r *routerFlags) longest(f *faults) int64 {
	most := int64(64 << 20)
	if r.MaxValue == auto {
		most = mostValue
	}
	return f.share("max-value", r.MaxValue, 32, 1, most)
}

// large reads the memory for large values and gives the part that is for requests.
func (r *routerFlags) large(f *faults, c *step.Config) (requests int64) {
	large := f.share("large-budget", r.LargeBudget, 4, 1<<20, 64<<30)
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

// mostAnswers is the largest share of the memory that answers get by themselves, in bytes: what
// clients take at once needs little.
const mostAnswers = 64 << 20

// answers reads the memory for answers.
func (r *routerFlags) answers(f *faults) int64 {
	most := int64(64 << 30)
	if r.AnswerBudget == auto {
		most = mostAnswers
	}
	return f.share("answer-budget", r.AnswerBudget, 16, 1<<20, most)
}

// share reads a size, or with auto takes that part of the memory limit, within the same bounds.
func (f *faults) share(setting, text string, part, low, high int64) int64 {
	if text != auto {
		return f.size(setting, text, low, high)
	}
	return min(max(memoryLimit()/part, low), high)
}
