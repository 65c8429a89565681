package respserver

import (
	"math"
	"slices"
	"strings"
	"sync"

	"github.com/distributedstorage/ds/internal/frontend/resp"
)

// maxLoggedName is the bytes that an entry keeps of its client's name.
const maxLoggedName = 1 << 10

// slowLog holds the entries of SLOWLOG, oldest first, and the LATENCY monitor.
type slowLog struct {
	sync.Mutex
	next   int64
	list   []resp.SlowCommand
	spikes resp.LatencyMonitor
}

// LatencyThreshold implements resp.Host.
func (h *host) LatencyThreshold() int64 {
	if from := h.server().Settings().LatencyMillis; from > 0 {
		return from
	}
	return math.MaxInt64
}

// WithLatencyMonitor implements resp.Host.
func (h *host) WithLatencyMonitor(use func(l *resp.LatencyMonitor)) {
	h.slow.Lock()
	defer h.slow.Unlock()
	use(&h.slow.spikes)
}

// SlowLogThreshold implements resp.Host.
func (h *host) SlowLogThreshold() int64 { return h.server().Settings().SlowLogMicros }

// AddSlowCommand implements resp.Host.
func (h *host) AddSlowCommand(c resp.SlowCommand) {
	if conn := h.server().findConn(c.Conn); conn != nil {
		c.Addr = conn.addr
	}
	if len(c.Name) > maxLoggedName {
		c.Name = strings.Clone(c.Name[:maxLoggedName])
	}
	l, limit := &h.slow, h.server().Settings().SlowLogLen
	l.Lock()
	defer l.Unlock()
	c.ID = l.next
	l.next++
	l.list = append(l.list, c)
	l.list = l.list[max(0, len(l.list)-limit):] // append frees the dropped entries when it reallocates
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
