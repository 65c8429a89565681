package respserver

import (
	"math"
	"slices"
	"sync"

	"github.com/distributedstorage/ds/internal/frontend/resp"
)

// slowLogMost is the largest slowlog-max-len. An entry takes less than 1 KB.
const slowLogMost = 100_000

// slowLog has the latest slow commands, the last one at the end.
type slowLog struct {
	sync.Mutex
	next   int64
	list   []resp.SlowCommand
	spikes resp.LatencyMonitor
}

// SpikesFrom implements resp.Host.
func (h *host) SpikesFrom() int64 {
	if from := h.settings.spikes.Load(); from > 0 {
		return from
	}
	return math.MaxInt64
}

// Spikes implements resp.Host.
func (h *host) Spikes(use func(l *resp.LatencyMonitor)) {
	h.slow.Lock()
	defer h.slow.Unlock()
	use(&h.slow.spikes)
}

// SlowerThan implements resp.Host.
func (h *host) SlowerThan() int64 { return h.settings.slower.Load() }

// NoteSlow implements resp.Host.
func (h *host) NoteSlow(c resp.SlowCommand) {
	if conn := h.server().find(c.Conn); conn != nil {
		c.Addr = conn.addr
	}
	l, most := &h.slow, int(h.settings.slowMax.Load())
	l.Lock()
	defer l.Unlock()
	c.ID = l.next
	l.next++
	l.list = append(l.list, c)
	l.list = l.list[max(0, len(l.list)-most):] // append drops the rest when it moves the list
}

// SlowLog implements resp.Host.
func (h *host) SlowLog() []resp.SlowCommand {
	h.slow.Lock()
	defer h.slow.Unlock()
	list := slices.Clone(h.slow.list)
	slices.Reverse(list)
	return list
}

// ResetSlowLog implements resp.Host.
func (h *host) ResetSlowLog() {
	h.slow.Lock()
	defer h.slow.Unlock()
	h.slow.list = nil
}
