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

// Writes is what was asked of one key, to be compared with what its copies hold and what was
// answered. It needs no search for a register. The times of the calls alone tell what is certainly
// gone, and what was certainly never there.
//
// A value is a text that is unique to its call, perhaps appended to others. Or it is an integer,
// perhaps with such texts behind it.
type Writes struct {
	key    string
	texts  map[string]*Call // by what they write; refused ones too
	left   []*Call          // of which one was the last: acknowledged and certainly not replaced, or of unknown outcome
	gone   []*Call          // that removed the key, acknowledged, in the order in which they were answered
	began  []int64          // of gone: the latest beginning up to each
	counts []*Call          // INCRBY that may have taken effect, and SET of an integer
	expire bool             // an expiry was set by other means than a write
	last   *Call            // acknowledged, that began last
	reads  []*Call
}

// Writes gathers the calls about a key, whose database is given.
func (h *History) Writes(key int, db kv.DB, name string) *Writes {
	w := &Writes{key: name, texts: map[string]*Call{}}
	var known [MaxClients]int64 // by client: when its last acknowledged write began
	latest := int64(-1)
	var all []*Call
	for _, c := range h.Calls {
		if c.Key != key && (c.Key != AllKeys || c.In.DB != db) {
			continue
		}
		w.note(c)
		if c.Nothing || !c.changes() {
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
			w.left = append(w.left, c)
		}
	}
	w.sortGone()
	return w
}

// note files a call under what it does.
func (w *Writes) note(c *Call) {
	if len(c.In.Value) > 0 {
		if had := w.texts[string(c.In.Value)]; had == nil || had.Nothing || c.Repeats {
			w.texts[string(c.In.Value)] = c
		}
	}
	if !c.Unknown && !c.Nothing && c.Code == command.Bulk {
		w.reads = append(w.reads, c)
	}
	if c.Nothing {
		return
	}
	switch {
	case c.removes() && !c.Unknown && c.Ended != math.MaxInt64:
		w.gone = append(w.gone, c)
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

func (w *Writes) sortGone() {
	slices.SortFunc(w.gone, func(a, b *Call) int { return int(a.Ended - b.Ended) })
	latest := int64(-1)
	for _, c := range w.gone {
		latest = max(latest, c.Began)
		w.began = append(w.began, latest)
	}
}

// removes reports whether the call leaves nothing if it takes effect.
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

// split cuts the last text off a value.
func split(value string) (rest, text string) {
	for i := len(value) - 1; i >= 0; i-- {
		if 'a' <= value[i] && value[i] <= 'z' {
			return value[:i], value[i:]
		}
	}
	return value, ""
}

// Lost is for a key that no copy holds in the end. It fails if a write was acknowledged that
// nothing later can have removed.
func (w *Writes) Lost() error {
	for _, c := range w.left {
		if c.removes() || c.In.Flags&(command.PX|command.PXAT|command.KeepTTL) != 0 {
			return nil
		}
	}
	if w.expire || w.last == nil {
		return nil
	}
	return fmt.Errorf("no copy holds %s, although this was acknowledged and nothing came after it: %s", w.key, w.last)
}

// Stale is for the value that a copy holds in the end. It fails if a newer one was acknowledged.
func (w *Writes) Stale(value string) error {
	_, text := split(value)
	for _, c := range w.left {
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
	return fmt.Errorf("%s is still %s, although this was acknowledged later: %s", w.key, short(value), w.last)
}

func (w *Writes) isCount(c *Call) bool { return slices.Contains(w.counts, c) || len(c.In.Value) == 0 }

// Ghost is for a value that a copy holds or an answer shows. It fails if nobody wrote that, or if
// the writer was told that nothing was done.
func (w *Writes) Ghost(value string) error {
	rest := value
	for rest != "" {
		if c := w.texts[rest]; c != nil && !c.Nothing {
			return nil
		}
		before, text := split(rest)
		if text == "" {
			return w.countable(rest)
		}
		switch c := w.texts[text]; {
		case c == nil:
			return fmt.Errorf("%s is %s, which nobody wrote", w.key, short(value))
		case c.Nothing:
			return fmt.Errorf("%s is %s, although its client was told %s: nothing was done", w.key, short(value), c.Fault.Prefix())
		}
		rest = before
	}
	return nil
}

// countable tells whether an integer can have come of the increments, in whatever order.
func (w *Writes) countable(value string) error {
	n, err := strconv.ParseInt(value, 10, 64)
	if err != nil || len(w.counts) == 0 {
		return fmt.Errorf("%s is %s, which nobody wrote", w.key, short(value))
	}
	most := int64(0)
	for _, c := range w.counts {
		if c.In.Cmd == command.IncrBy {
			most += c.In.N
		}
	}
	if n >= 0 && n <= most {
		return nil
	}
	for _, c := range w.counts {
		if base, err := strconv.ParseInt(string(c.In.Value), 10, 64); err == nil && base <= n && n <= base+most {
			return nil
		}
	}
	return fmt.Errorf("%s is %d, which nobody counted to", w.key, n)
}

// Ghosts fails if an answer shows a value that nobody had written by then, or one that was
// certainly deleted or expired before it was asked for.
func (w *Writes) Ghosts() error {
	for _, c := range w.reads {
		if err := w.Ghost(c.Value); err != nil {
			return fmt.Errorf("%w: %s", err, c)
		}
		_, text := split(c.Value)
		if text == "" { // an integer: two may have counted to it
			continue
		}
		wrote := w.texts[c.Value]
		if wrote == nil {
			wrote = w.texts[text]
		}
		if wrote == nil || wrote.Repeats { // what came back after a loss that is excused
			continue
		}
		if wrote.Began > c.Ended {
			return fmt.Errorf("%s was answered before it was written: %s", short(c.Value), c)
		}
		if d := w.deleted(wrote, c); d != nil {
			return fmt.Errorf("%s, although %s came between", c, d)
		}
		if e := wrote.ends(); e < c.Low && !w.expire {
			return fmt.Errorf("%s, although it had expired at %d, %d ms before it was asked for", c, e, c.Low-e)
		}
	}
	return nil
}

// deleted is a delete that came after the write was answered, and was answered before the read was
// asked.
func (w *Writes) deleted(wrote, read *Call) *Call {
	if wrote.Unknown {
		return nil
	}
	n, _ := slices.BinarySearchFunc(w.gone, read.Began, func(d *Call, t int64) int { return int(d.Ended - t) })
	if n == 0 || w.began[n-1] <= wrote.Ended {
		return nil
	}
	for _, d := range w.gone[:n] {
		if d.Began > wrote.Ended {
			return d
		}
	}
	return nil
}

// ends is the last moment at which what the call wrote may be seen.
func (c *Call) ends() int64 {
	switch {
	case c.In.Cmd != command.IncrBy && c.In.Flags&command.PXAT != 0:
		return c.In.N - c.Least
	case c.In.Cmd == command.IncrBy, c.High == math.MaxInt64, c.In.Flags&command.PX == 0:
		return math.MaxInt64
	}
	return c.High + c.In.N
}
