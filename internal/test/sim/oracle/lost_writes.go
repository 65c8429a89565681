package oracle

import (
	"fmt"
	"math"
	"slices"
	"strconv"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
)

// Writes summarizes the calls on one key, for checks of lost, stale and phantom values in its replicas and
// replies. These checks need no search: the times of the calls alone show which values are certainly gone,
// and which never existed.
//
// A value is a text that is unique to its call, possibly appended to others. Or it is an integer, possibly
// followed by such texts.
type Writes struct {
	key   string
	texts map[string]*Call // by the value that they write, including refused calls
	// candidates for the last write: acknowledged and not certainly overwritten, or with an unknown outcome
	lastCandidates []*Call
	removals       []*Call // acknowledged removals, sorted by their end
	began          []int64 // for each removal, the latest start among the removals up to it
	counts         []*Call // INCRBY that may have taken effect, and SET of an integer
	expire         bool    // an expiry was set other than by a write
	last           *Call   // the acknowledged write that started last
	reads          []*Call
}

// Writes collects the calls on a key in the given database.
func (h *History) Writes(key int, db kv.DB, name string) *Writes {
	w := &Writes{key: name, texts: map[string]*Call{}}
	var known [MaxClients]int64 // by client: the start of its last acknowledged write
	latest := int64(-1)
	var all []*Call
	for _, c := range h.Calls {
		if c.Key != key && (c.Key != AllKeys || c.In.DB != db) {
			continue
		}
		w.classify(c)
		if c.NoEffect || !c.changes() {
			continue
		}
		all = append(all, c)
		if c.Unknown {
			continue
		}
		if c.Began > latest {
			latest, w.last = c.Began, c
		}
		if c.Key != AllKeys {
			known[c.Client] = max(known[c.Client], c.Began)
		}
	}
	for _, c := range all {
		if c.Unknown || c.Ended >= latest && (c.Key == AllKeys || c.Began >= known[c.Client]) {
			w.lastCandidates = append(w.lastCandidates, c)
		}
	}
	w.sortRemovals()
	return w
}

// classify adds a call to the lists that it belongs in.
func (w *Writes) classify(c *Call) {
	if len(c.In.Value) > 0 {
		if had := w.texts[string(c.In.Value)]; had == nil || had.NoEffect || c.Repeats && !c.NoEffect {
			w.texts[string(c.In.Value)] = c
		}
	}
	if !c.Unknown && !c.NoEffect && c.Code == command.Bulk {
		w.reads = append(w.reads, c)
	}
	if c.NoEffect {
		return
	}
	switch {
	case c.removes() && !c.Unknown && c.Ended != math.MaxInt64:
		w.removals = append(w.removals, c)
	case c.In.Cmd == command.PExpire:
		w.expire = true
	case c.In.Cmd == command.IncrBy:
		w.counts = append(w.counts, c)
	case c.In.Cmd == command.Set:
		if _, err := strconv.ParseInt(string(c.In.Value), 10, 64); err == nil {
			w.counts = append(w.counts, c)
		}
	}
}

func (w *Writes) sortRemovals() {
	slices.SortFunc(w.removals, func(a, b *Call) int { return int(a.Ended - b.Ended) })
	latest := int64(-1)
	for _, c := range w.removals {
		latest = max(latest, c.Began)
		w.began = append(w.began, latest)
	}
}

// removes reports whether the call deletes the key if it takes effect.
func (c *Call) removes() bool {
	return c.In.Cmd == command.Del || c.In.Cmd == command.GetDel || c.In.Op == step.OpFlush || c.In.Cmd == command.DelIfEQ && c.changes()
}

// changes reports whether the call has, or may have, written or removed a value.
func (c *Call) changes() bool {
	switch c.In.Cmd {
	case command.Del, command.GetDel:
		return true
	case command.DelIfEQ:
		return c.Unknown || c.N == 1
	case command.Set:
		return c.Unknown || c.Code == command.OK || c.In.Flags&command.GetOld != 0
	case command.Append, command.IncrBy:
		return c.Unknown || c.Code == command.Int
	}
	return c.In.Op == step.OpFlush
}

// splitLastText splits the last appended text off a value.
func splitLastText(value string) (rest, text string) {
	for i := len(value) - 1; i >= 0; i-- {
		if 'a' <= value[i] && value[i] <= 'z' {
			return value[:i], value[i:]
		}
	}
	return value, ""
}

// CheckLost checks a key that no replica has in the end. It returns an error if a write was acknowledged
// that nothing later can have removed.
func (w *Writes) CheckLost() error {
	for _, c := range w.lastCandidates {
		if c.removes() || c.In.Flags&(command.PX|command.PXAT|command.KeepTTL) != 0 {
			return nil
		}
	}
	if w.expire || w.last == nil {
		return nil
	}
	return fmt.Errorf("no copy holds %s, although this was acknowledged and nothing came after it: %s", w.key, w.last)
}

// CheckStale checks the value that a replica has in the end. It returns an error if a newer one was
// acknowledged.
func (w *Writes) CheckStale(value string) error {
	_, text := splitLastText(value)
	for _, c := range w.lastCandidates {
		switch {
		case c.Repeats && string(c.In.Value) == value, text != "" && string(c.In.Value) == text:
			return nil
		case text == "" && !c.removes() && w.isCount(c):
			return nil
		}
	}
	if w.last == nil {
		return nil
	}
	return fmt.Errorf("%s is still %s, although this was acknowledged later: %s", w.key, abbreviate(value), w.last)
}

func (w *Writes) isCount(c *Call) bool { return slices.Contains(w.counts, c) || len(c.In.Value) == 0 }

// CheckPhantom checks a value in a replica or a reply. It returns an error if no client wrote it, or if the
// write was refused.
func (w *Writes) CheckPhantom(value string) error {
	rest := value
	for rest != "" {
		if c := w.texts[rest]; c != nil && !c.NoEffect {
			return nil
		}
		before, text := splitLastText(rest)
		if text == "" {
			return w.checkCounter(rest)
		}
		switch c := w.texts[text]; {
		case c == nil:
			return fmt.Errorf("%s is %s, which nobody wrote", w.key, abbreviate(value))
		case c.NoEffect:
			return fmt.Errorf("%s is %s, although its client was told %s: nothing was done", w.key, abbreviate(value), c.Fault.Prefix())
		}
		rest = before
	}
	return nil
}

// checkCounter returns an error unless the increments can produce the integer, in any order.
func (w *Writes) checkCounter(value string) error {
	n, err := strconv.ParseInt(value, 10, 64)
	if err != nil || len(w.counts) == 0 {
		return fmt.Errorf("%s is %s, which nobody wrote", w.key, abbreviate(value))
	}
	total := int64(0)
	for _, c := range w.counts {
		if c.In.Cmd == command.IncrBy {
			total += c.In.N
		}
	}
	if n >= 0 && n <= total {
		return nil
	}
	for _, c := range w.counts {
		if base, err := strconv.ParseInt(string(c.In.Value), 10, 64); err == nil && base <= n && n <= base+total {
			return nil
		}
	}
	return fmt.Errorf("%s is %d, which nobody counted to", w.key, n)
}

// CheckReads returns an error if a reply shows a value that was not yet written, or one that was certainly
// deleted or expired before the request.
func (w *Writes) CheckReads() error {
	for _, c := range w.reads {
		if err := w.CheckPhantom(c.Value); err != nil {
			return fmt.Errorf("%w: %s", err, c)
		}
		_, text := splitLastText(c.Value)
		if text == "" { // an integer, which several calls may have produced
			continue
		}
		wrote := w.texts[c.Value]
		if wrote == nil {
			wrote = w.texts[text]
		}
		if wrote == nil || wrote.Repeats { // a repeated value, which may return after a permitted loss
			continue
		}
		if wrote.Began > c.Ended {
			return fmt.Errorf("%s was answered before it was written: %s", abbreviate(c.Value), c)
		}
		if d := w.deleteBetween(wrote, c); d != nil {
			return fmt.Errorf("%s, although %s came between", c, d)
		}
		if e := wrote.latestExpiry(); e < c.Low && !w.expire {
			return fmt.Errorf("%s, although it had expired at %d, %d ms before it was asked for", c, e, c.Low-e)
		}
	}
	return nil
}

// deleteBetween returns a delete that started after the write's reply and ended before the read's request,
// or nil.
func (w *Writes) deleteBetween(wrote, read *Call) *Call {
	if wrote.Unknown {
		return nil
	}
	n, _ := slices.BinarySearchFunc(w.removals, read.Began, func(d *Call, t int64) int { return int(d.Ended - t) })
	if n == 0 || w.began[n-1] <= wrote.Ended {
		return nil
	}
	for _, d := range w.removals[:n] {
		if d.Began > wrote.Ended {
			return d
		}
	}
	return nil
}

// latestExpiry returns the last time at which the value that the call wrote may be visible.
func (c *Call) latestExpiry() int64 {
	switch {
	case c.In.Cmd != command.IncrBy && c.In.Flags&command.PXAT != 0:
		return c.In.N - c.MinSkew
	case c.In.Cmd == command.IncrBy, c.High == math.MaxInt64, c.In.Flags&command.PX == 0:
		return math.MaxInt64
	}
	return c.High + c.In.N
}
