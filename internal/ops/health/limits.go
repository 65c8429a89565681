package health

import "github.com/distributedstorage/ds/internal/kv"

// Limit is a store's state with regard to maxmemory.
type Limit struct {
	Bytes, Held int64 // Bytes is 0 if there is no limit
	Evicts      bool
	Refuses     bool // no key fits
}

// CheckLimit warns of a store that is close to maxmemory. For a cache that is normal.
func (r *Report) CheckLimit(l Limit) {
	const remedy = "Raise maxmemory, delete keys, or choose a maxmemory-policy that evicts."
	switch {
	case l.Bytes == 0 || l.Evicts:
	case l.Refuses:
		r.AddWarning(Problem{CodeMaxmemoryReached, Failing, "The data has reached maxmemory",
			"Writes that need more space fail. " + remedy})
	case l.Held >= l.Bytes/1000*nearlyFullPermille:
		r.Warn(CodeMaxmemoryNear, "The data is close to maxmemory", "Writes that would exceed it fail. "+remedy)
	}
}

// CheckEpoch warns while the store can still be started to take a backup.
func (r *Report) CheckEpoch(epoch uint64) {
	if epoch >= kv.LastEpoch/1000*nearlyFullPermille {
		left := Count(int64(kv.LastEpoch-min(epoch, kv.LastEpoch)), "more start")
		r.Warn(CodeEpochsLow, "The store is running out of epochs",
			"It allows "+left+" or failovers. Take a backup, and restore it into a new store.")
	}
}
