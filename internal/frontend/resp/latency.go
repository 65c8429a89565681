package resp

import (
	"cmp"
	"fmt"
	"maps"
	"math/bits"
	"slices"

	"github.com/distributedstorage/ds/internal/command"
)

// latencyHandler implements the LATENCY subcommands.
type latencyHandler struct {
	host interface {
		Clock
		LatencyHost
		StatsHost
	}
}

// times counts how long calls took. The call at i took up to 2^i microseconds, and longer than half
// of that; the last also has those that took longer.
type times [31]int64

func (t *times) add(calls, micros int64) {
	t[min(bits.Len64(uint64(max(micros-1, 0))), len(t)-1)] += calls
}

// Took says how long commands took. Calls[i] took up to 2^i microseconds, and longer than half of that;
// the last also has those that took longer.
type Took struct {
	Calls  [31]int64
	Micros int64 // all of them together
}

// Kinds are what Counters.Took tells apart.
var Kinds = [...]string{"read", "write", "other"}

// Took returns how long the commands of each kind took.
func (c *Counters) Took() (all [len(Kinds)]Took) {
	for _, r := range commands {
		to, t := &all[2], &c.commands[r.index]
		if r.reads {
			to = &all[0]
		} else if r.write {
			to = &all[1]
		}
		to.Micros += t.micros
		for i, calls := range t.took {
			to.Calls[i] += calls
		}
	}
	return all
}

// append writes the calls as LATENCY HISTOGRAM does: how many took up to a time.
func (t *times) append(b []byte, resp3 bool) []byte {
	n, shown := int64(0), 0
	for _, calls := range t {
		n += calls
		shown += int(b2i(calls > 0))
	}
	b = appendInt(appendBulkString(appendMap(b, 2, resp3), "calls"), n)
	b = appendMap(appendBulkString(b, "histogram_usec"), shown, resp3)
	n = 0
	for i, calls := range t {
		if n += calls; calls > 0 {
			b = appendInt(appendInt(b, 1<<i), n)
		}
	}
	return b
}

// histogram shows the named commands with their subcommands, or all, as far as they were
// called.
func (h *latencyHandler) histogram(c *call) {
	counters := h.host.Facts().Counters
	var list []*commandSpec
	if len(c.argv) == 2 {
		list = slices.SortedFunc(maps.Values(commands), func(a, b *commandSpec) int { return cmp.Compare(a.name, b.name) })
	}
	for _, name := range c.argv[2:] {
		if r := find(name); r != nil {
			list = append(append(list, r), r.subs...)
		}
	}
	list = slices.DeleteFunc(list, func(r *commandSpec) bool { return counters.commands[r.index].calls == 0 })
	b := appendMap(c.buffer(), len(list), c.client.Resp3)
	for _, r := range list {
		b = counters.commands[r.index].took.append(appendBulkString(b, r.name), c.client.Resp3)
	}
	c.reply(b)
}

// LatencyMonitor has the commands that took longer than the setting latency-monitor-threshold, for LATENCY.
// The store has one event of those of Redis, "command".
type LatencyMonitor struct {
	list    []spike // the latest at the end
	longest int64
}

type spike struct{ at, millis int64 } // at: Unix seconds

const (
	mostSpikes   = 160
	commandEvent = "command"
)

// Add notes a command. Of one second only the longest is kept.
func (l *LatencyMonitor) Add(at, millis int64) {
	l.longest = max(l.longest, millis)
	if last := len(l.list) - 1; last >= 0 && l.list[last].at == at {
		l.list[last].millis = max(l.list[last].millis, millis)
		return
	}
	if l.list = append(l.list, spike{at, millis}); len(l.list) > mostSpikes {
		l.list = slices.Delete(l.list, 0, 1)
	}
}

// snapshot returns a copy of those of an event.
func (h *latencyHandler) snapshot(event []byte) (copied LatencyMonitor) {
	if command.EqualFold(event, commandEvent) {
		h.host.Spikes(func(l *LatencyMonitor) { copied = LatencyMonitor{slices.Clone(l.list), l.longest} })
	}
	return copied
}

func (h *latencyHandler) history(c *call) {
	l := h.snapshot(c.argv[2])
	b := appendArray(c.buffer(), len(l.list))
	for _, p := range l.list {
		b = appendInt(appendInt(appendArray(b, 2), p.at), p.millis)
	}
	c.reply(b)
}

func (h *latencyHandler) latest(c *call) {
	l := h.snapshot([]byte(commandEvent))
	if len(l.list) == 0 {
		c.reply(appendArray(c.buffer(), 0))
		return
	}
	last := l.list[len(l.list)-1]
	b := appendBulkString(appendArray(appendArray(c.buffer(), 1), 4), commandEvent)
	c.reply(appendInt(appendInt(appendInt(b, last.at), last.millis), l.longest))
}

func (h *latencyHandler) graph(c *call) {
	l := h.snapshot(c.argv[2])
	if len(l.list) == 0 {
		c.fail("ERR No samples available for event '" + command.Clip(c.argv[2], textBytes) + "'")
		return
	}
	low, high := l.list[0].millis, int64(0)
	for _, p := range l.list {
		low, high = min(low, p.millis), max(high, p.millis)
	}
	text := fmt.Appendf(nil, "%s - high %d ms, low %d ms (all time high %d ms)\n", commandEvent, high, low, l.longest)
	now := h.host.Now() / 1000
	for _, p := range l.list {
		text = fmt.Appendf(text, "%ds ago: %d ms\n", now-p.at, p.millis)
	}
	c.reply(appendText(c.buffer(), text, c.client.Resp3))
}

// reset forgets the events that are named, or all, and tells how many there were.
func (h *latencyHandler) reset(c *call) {
	n := int64(0)
	if len(c.argv) == 2 || slices.ContainsFunc(c.argv[2:], func(a []byte) bool { return command.EqualFold(a, commandEvent) }) {
		h.host.Spikes(func(l *LatencyMonitor) {
			n = b2i(len(l.list) > 0)
			*l = LatencyMonitor{}
		})
	}
	c.reply(appendInt(c.buffer(), n))
}
