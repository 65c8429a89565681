package quota

import (
	"bytes"
	"fmt"
	"math"
	"os"
	"time"
)

// machine watches the memory that the system has left for everybody.
type machine struct {
	asked time.Time
	most  int64 // that copies may take, so that others have some
}

// ask is told what copies take now.
func (m *machine) ask(copies int64) {
	if time.Since(m.asked) < askEvery {
		return
	}
	m.asked, m.most = time.Now(), math.MaxInt64
	info, err := os.ReadFile("/proc/meminfo")
	if err != nil {
		return // not every system has it
	}
	if total, available := field(info, "MemTotal:"), field(info, "MemAvailable:"); available > 0 {
		m.most = max(0, copies+available-total/leftPart)
	}
}

// leftPart is the part of the machine's memory that copies leave to others: several servers may share it,
// each of which thinks it has all.
const leftPart = 8

// field reads a line of /proc/meminfo, in bytes; 0 if it is not there.
func field(info []byte, name string) (bytesOf int64) {
	if _, rest, found := bytes.Cut(info, []byte(name)); found {
		_, _ = fmt.Sscan(string(rest[:min(len(rest), 40)]), &bytesOf)
	}
	return bytesOf << 10
}
