package oracle

import (
	"math"
	"strconv"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/step"
)

// cell is the model of one key. If it is live, it expires at some time between low and high (0 means
// never).
type cell struct {
	live      bool
	value     string
	low, high int64
}

// apply runs a call on the state, and returns whether the reply is consistent with it, and the next state.
// For an unknown outcome, the next state has the widest possible expiry interval.
func (s cell) apply(c *Call, maxValue int) (bool, cell) {
	in := &c.In
	written := cell{live: true, value: c.text}
	switch {
	case in.Cmd == command.IncrBy: // N is not an expiry
	case in.Flags&command.PX != 0:
		written.low, written.high = c.Low+in.N, math.MaxInt64
		if c.High != math.MaxInt64 {
			written.high = c.High + in.N
		}
	case in.Flags&command.PXAT != 0 && in.N-c.MinSkew <= c.Low:
		written = cell{} // already expired when written
	case in.Flags&command.PXAT != 0:
		written.low, written.high = in.N-c.MaxSkew, in.N-c.MinSkew
		// It may have been expired when it took effect. It then stays expired, although a restart may set
		// expiry time back a little.
		if written.low <= c.High {
			written.low = 1
		}
	case in.Flags&command.KeepTTL != 0 && s.live:
		written.low, written.high = s.low, s.high
	}
	if in.Op == step.OpFlush {
		return true, cell{}
	}
	switch in.Cmd {
	case command.Get, command.GetRange:
		return s.read(c, s.observedLive(c))
	case Head:
		return s.head(c)
	case command.GetDel:
		return s.read(c, cell{})
	case command.Del:
		return c.Unknown || c.N == 1 && s.mayBeLive(c) || c.N == 0 && s.mayBeAbsent(c), cell{}
	case command.DelIfEQ:
		return s.delIf(c)
	case command.Set:
		return s.set(c, written)
	case command.PExpire:
		return s.expire(c, written)
	case command.Append:
		return s.append(c, maxValue)
	case command.IncrBy:
		return s.incr(c)
	}
	panic("oracle: no model of the operation")
}

// mayBeLive and mayBeAbsent report whether the call could have found the key live, or absent or expired.
func (s cell) mayBeLive(c *Call) bool   { return s.live && (s.low == 0 || c.Low < s.high) }
func (s cell) mayBeAbsent(c *Call) bool { return !s.live || s.low != 0 && c.High >= s.low }

// observedLive returns the state after the call has seen the key live.
func (s cell) observedLive(c *Call) cell {
	if s.low != 0 {
		s.low = max(s.low, c.Low+1)
	}
	return s
}

// read checks a reply that returns the old value. then is the next state if a value was found.
func (s cell) read(c *Call, then cell) (bool, cell) {
	switch {
	case c.Unknown:
		return true, then
	case c.Code == command.Bulk:
		return s.mayBeLive(c) && c.Value == s.value, then
	}
	return c.Code == command.Nil && s.mayBeAbsent(c), cell{}
}

// head checks a reply that returns the key's existence and expiry. Afterwards the expiry is known exactly.
func (s cell) head(c *Call) (bool, cell) {
	switch {
	case c.fromListing:
		return s.matchesListing(c), s
	case c.Code != command.Bulk && c.Code != HeadCode:
		return s.read(c, s.observedLive(c))
	case !s.mayBeLive(c) || c.Code == command.Bulk && c.Value != s.value:
		return false, s
	case s.low == 0 || c.N == 0:
		return s.low == c.N, s
	}
	ok := s.low <= c.N && c.N <= s.high && c.Low < c.N
	s.low, s.high = c.N, c.N
	return ok, s
}

// delIf removes the key if it has the value that the client names, or if it has expired by c.ExpiredBy.
func (s cell) delIf(c *Call) (bool, cell) {
	if s.low != 0 && s.low <= c.ExpiredBy {
		return true, cell{}
	}
	if !s.live || s.value != c.Match {
		return c.Unknown || c.N == 0, s
	}
	return c.Unknown || c.N == 1 && s.mayBeLive(c) || c.N == 0 && s.mayBeAbsent(c), cell{}
}

func (s cell) set(c *Call, written cell) (bool, cell) {
	switch {
	case c.In.Flags&command.GetOld != 0:
		ok, _ := s.read(c, s)
		return ok, written
	case c.In.Flags&(command.NX|command.XX) == 0:
		return c.Unknown || c.Code == command.OK, written
	}
	if wanted := c.In.Flags&command.XX != 0; c.Unknown && s.live == wanted || !c.Unknown && c.Code == command.OK {
		return s.live == wanted, written
	}
	return c.Unknown || s.live == (c.In.Flags&command.NX != 0), s
}

func (s cell) expire(c *Call, written cell) (bool, cell) {
	written.value = s.value
	switch {
	case !s.live:
		return c.Unknown || c.N == 0, cell{}
	case c.Unknown:
		if s.low != 0 {
			written.low = min(written.low, s.low)
		}
		return true, written
	case c.N == 1:
		return s.mayBeLive(c), written
	}
	return s.mayBeAbsent(c), cell{}
}

// append and incr keep the expiry. They are only used on keys without one.
func (s cell) append(c *Call, maxValue int) (bool, cell) {
	if len(s.value)+len(c.text) > maxValue {
		return c.Unknown || c.Text == command.ErrTooLong, s
	}
	s.live, s.value = true, s.value+c.text
	return c.Unknown || c.Code == command.Int && c.N == int64(len(s.value)), s
}

func (s cell) incr(c *Call) (bool, cell) {
	n, err := strconv.ParseInt(s.value, 10, 64)
	if s.live && err != nil {
		return c.Unknown || c.Text == command.ErrNotInteger, s
	}
	s.live, s.value = true, strconv.FormatInt(n+c.In.N, 10)
	return c.Unknown || c.Code == command.Int && c.N == n+c.In.N, s
}
