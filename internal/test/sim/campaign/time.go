package campaign

import (
	"math"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/test/sim/oracle"
)

const (
	// nearMillis is how exactly a moment is converted from one clock to the other.
	nearMillis = 20
	// drawnPast is the moment that is given by what is to be over at once.
	drawnPast = 1
)

// timing follows expiry time: that of the core goes on as the steady clock does, and moments that
// clients give and are told are the wall clock's.
type timing struct {
	life        int     // the core's
	from, began int64   // of the core's life: the steady clock, expiry time
	apart       []apart // what the wall clock was ahead, each time that it changed
}

type apart struct {
	clock  int64 // in the order of calls and answers
	millis int64
}

// timed demands that a time to live lasts as long as it says: expiry time may gain or lose one per
// cent. What the wall clock does is nothing to it.
func (r *run) timed() {
	rt, t := r.w.Router, &r.timing
	if rt.Down() {
		return
	}
	at, now := rt.SteppedAt(), r.inside().Vitals().Expiry
	if t.life != rt.Life() {
		t.life, t.from, t.began = rt.Life(), at, now
	}
	passed, told := at-t.from, now-t.began
	if slack := passed/100 + 2; told < passed-slack || told > passed+slack {
		r.failf("NOGHOST", "", "expiry time went on by %d ms while %d ms went by", told, passed)
	}
}

// noteApart notes what the wall clock is ahead of expiry time, which the core told at its latest step.
func (r *run) noteApart() {
	t, rt, now := &r.timing, r.w.Router, r.w.Now()
	if rt.Down() {
		return
	}
	since := now.Mono/1e6 - rt.SteppedAt()
	millis := now.Wall - since - r.inside().Vitals().Expiry
	if n := len(t.apart); n == 0 || t.apart[n-1].millis != millis {
		t.apart = append(t.apart, apart{r.clock, millis})
	}
}

// noteApartOfAll calls noteApart for every core that may have calls under way.
func (r *run) noteApartOfAll() {
	if r.trio == nil {
		r.noteApart()
		return
	}
	for _, rt := range r.trio.Cores() {
		r.w.As(rt, r.noteApart)
	}
}

// bound tells each call that gives a moment of the wall clock what that may have been in expiry
// time. One of unknown outcome may take effect much later.
func (r *run) bound() {
	for _, c := range r.history.Calls {
		if c.In.Flags&command.PXAT == 0 || c.In.Tag == 0 { // the campaign's own are in expiry time
			continue
		}
		c.Least, c.Most = math.MaxInt64, math.MinInt64
		for i, a := range r.timing.apart {
			if next := i + 1; a.clock > c.Ended || next < len(r.timing.apart) && r.timing.apart[next].clock < c.Began {
				continue
			}
			c.Least, c.Most = min(c.Least, a.millis-nearMillis), max(c.Most, a.millis+nearMillis)
		}
	}
}

// ends gives when a record ends in expiry time, and checks what clients are told of it by the wall
// clock.
func (r *run) ends(h *oracle.Headed, c *oracle.Call) int64 {
	if h.Until == 0 {
		return 0
	}
	told := h.Until - h.Expiry
	for i, a := range r.timing.apart {
		over := i+1 < len(r.timing.apart) && r.timing.apart[i+1].clock < c.Began
		if !over && told-nearMillis <= a.millis && a.millis <= told+nearMillis {
			return h.Expiry
		}
	}
	r.failf("NOGHOST", string(c.In.Key), "the end that is told is %d ms from when the record ends, and the clocks were not so far apart: %s", told, c)
	return h.Expiry
}
