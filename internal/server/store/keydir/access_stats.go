package keydir

import "github.com/distributedstorage/ds/internal/kv"

// Access statistics for LRU and LFU eviction, as in Redis. A record stores its last access time in 24 bits
// and its access frequency in 8. An access is a client read or a write. The time is in seconds, so it wraps
// after half a year, and a key idle for that long looks recent again.
//
// The frequency is a logarithmic counter: the higher it is, the less likely an access increments it. It
// decays by one for each idle minute.
const (
	frequencyBits = 8
	maxFrequency  = 1<<frequencyBits - 1
	maxIdle       = 1<<(32-frequencyBits) - 1
	// initialFrequency keeps a new key from being evicted immediately.
	initialFrequency = 5
	// logFactor is how much each step above initialFrequency lowers the odds of the next increment, like
	// Redis' lfu-log-factor.
	logFactor = 10
)

// Access is like Get, and also returns the record's access statistics. If counts is true, this call counts
// as an access.
func (d *Directory) Access(db kv.DB, hash kv.Hash, key []byte, counts bool) (e Entry, u kv.Usage) {
	r := d.lookup(db, hash, key)
	if r == nil {
		return e, u
	}
	if u = d.accessStats(r); counts {
		u = d.recordAccess(r, u)
	}
	d.readEntry(r, &e)
	return e, u
}

// AddAccesses counts accesses to a record, if it exists. The last of them was idle seconds ago.
func (d *Directory) AddAccesses(db kv.DB, hash kv.Hash, key []byte, count, idle uint32) {
	if r := d.lookup(db, hash, key); r != nil {
		u := d.accessStats(r)
		d.setAccessStats(r, kv.Usage{Idle: min(u.Idle, idle), Frequency: d.raiseFrequency(u.Frequency, count)})
	}
}

// SetUsage replaces a record's access statistics. It limits the idle time to half of what wraps around.
func (d *Directory) SetUsage(db kv.DB, hash kv.Hash, key []byte, u kv.Usage) {
	if r := d.lookup(db, hash, key); r != nil {
		d.setAccessStats(r, kv.Usage{Idle: min(u.Idle, maxIdle/2), Frequency: u.Frequency})
	}
}

func (d *Directory) setAccessStats(r record, u kv.Usage) {
	le.PutUint32(r[accessOffset:], (d.Clock-u.Idle)<<frequencyBits|uint32(u.Frequency))
}

func (d *Directory) accessStats(r record) kv.Usage {
	used := le.Uint32(r[accessOffset:])
	idle, frequency := (d.Clock-used>>frequencyBits)&maxIdle, used&maxFrequency
	return kv.Usage{Idle: idle, Frequency: uint8(frequency - min(frequency, idle/60))}
}

// recordAccess records an access to r, whose previous statistics are u, and returns the new statistics.
func (d *Directory) recordAccess(r record, u kv.Usage) kv.Usage {
	u = kv.Usage{Frequency: d.raiseFrequency(u.Frequency, 1)}
	d.setAccessStats(r, u)
	return u
}

// raiseFrequency returns a counter after so many accesses. Each increment takes the accesses that it needs on
// average. Those that are left over have a proportional chance of one more.
func (d *Directory) raiseFrequency(frequency uint8, count uint32) uint8 {
	for ; frequency < maxFrequency && count > 0; frequency++ {
		odds := uint32(max(frequency, initialFrequency)-initialFrequency)*logFactor + 1
		if count < odds {
			d.rng = d.rng*6364136223846793005 + 1442695040888963407 // an LCG; its upper half is random enough
			if uint32(d.rng>>32)%odds >= count {
				break
			}
		}
		count -= min(count, odds)
	}
	return frequency
}
