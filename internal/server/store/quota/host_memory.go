package quota

import (
	"bytes"
	"fmt"
	"math"
	"os"
	"time"
)

// hostMemory tracks the memory available on the whole machine.
type hostMemory struct {
	polledAt time.Time
	limit    int64 // cache size limit that leaves memory for other processes, in bytes
}

// poll updates the limit from /proc/meminfo, at most once per pollInterval. cacheBytes is the current size
// of the value cache.
func (m *hostMemory) poll(cacheBytes int64) {
	if time.Since(m.polledAt) < pollInterval {
		return
	}
	m.polledAt, m.limit = time.Now(), math.MaxInt64
	info, err := os.ReadFile("/proc/meminfo")
	if err != nil {
		return // not every OS has this file
	}
	if total, available := meminfoField(info, "MemTotal:"), meminfoField(info, "MemAvailable:"); available > 0 {
		m.limit = max(0, cacheBytes+available-total/hostReserveDivisor)
	}
}

// The value cache leaves 1/hostReserveDivisor of the machine's memory free. Several servers may share a
// machine, each assuming that it has all the memory.
const hostReserveDivisor = 8

// meminfoField returns a field of /proc/meminfo in bytes, or 0 if it is missing.
func meminfoField(info []byte, name string) (kib int64) {
	if _, rest, found := bytes.Cut(info, []byte(name)); found {
		_, _ = fmt.Sscan(string(rest[:min(len(rest), 40)]), &kib)
	}
	return kib << 10
}
