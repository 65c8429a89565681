package oracle

import (
	"fmt"
	"math"
	"strings"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv/fault"
)

// MaxClients bounds the clients of a history.
const MaxClients = 8

// AllKeys is the Key of a call that concerns every key of its database.
const AllKeys = -1

// Call is one request and its answer. Times of the clock by which records expire bound when it took
// effect.
type Call struct {
	Client    int
	Key       int // its number in the history, or AllKeys
	In        step.Input
	Began     int64 // in the order of all requests and answers
	Ended     int64
	Low, High int64 // expiry time when it was asked and answered, Unix milliseconds

	// Least and Most are what the wall clock was ahead of expiry time while the call may have taken
	// effect, in milliseconds. A moment that the client names (PXAT) is one of the wall clock.
	Least, Most int64

	At   int64 // steady milliseconds when it was asked
	Lost int64 // in the order of all requests and answers, when its router died with it; 0 = that did not happen
	Mark int   // the simulator's own

	Ahead  int // calls of its key under way when it was asked
	Before int // calls of its key asked by then, itself too
	Linked int // sessions that the servers of its key had had by then; 0 = one had none at that moment

	Repeats bool // it writes what the key may have held before; what others write is unique

	Match string // what a DELIFEQ compares with; In.Value is what a call writes

	Unknown bool       // nobody knows what became of it
	Nothing bool       // certainly nothing was done
	Fault   fault.Kind // why nothing was done
	Code    step.ReplyCode
	Text    string // of an error
	Value   string
	N       int64

	said   bool   // by a listing
	text   string // what it writes or appends
	unread bool   // no answer shows it
	// The call takes effect as the turn-th of its lane: writes whose outcome is known in the order
	// in which their client sent them, those of unknown outcome that are interchangeable in any one
	// order. Reads wait for their client's.
	lane, turn int
}

// reads reports whether the call changes nothing and is answered with what is there. A HEAD is so
// without the value, and with when that ends: N, 0 = never. Who asked it finds out which value it
// is, and makes a ReplyValue of the answer; where nobody can tell, it stays a ReplyHead.
func (c *Call) reads() bool {
	return c.In.Cmd == command.Get || c.In.Cmd == command.GetRange || c.In.Cmd == Head && !c.said
}

// Asked is the request as the router gets it.
func (c *Call) Asked() step.Input {
	in := c.In
	if in.Cmd == command.DelIfEQ {
		in.Flags, in.Value = command.IfEQ, []byte(c.Match)
	}
	return in
}

// Pending reports whether an answer may still come.
func (c *Call) Pending() bool { return c.Ended == math.MaxInt64 && !c.Unknown && !c.Nothing }

// Name is what the call asks for.
func (c *Call) Name() string {
	switch c.In.Op {
	case step.OpFlush:
		return "FLUSHDB"
	case step.OpList:
		return "LIST"
	}
	return strings.ToUpper(c.In.Cmd.Name)
}

var flagNames = []string{"NX", "XX", "GT", "LT", "GET", "KEEPTTL", "PX", "PXAT", "PERSIST"}

// String shows the call with its answer.
func (c *Call) String() string {
	s := fmt.Sprintf("client %d: %s %s", c.Client, c.Name(), c.In.Key)
	if len(c.In.Value) > 0 {
		s += " " + short(string(c.In.Value))
	}
	if c.Match != "" {
		s += " " + short(c.Match)
	}
	for i, name := range flagNames {
		if c.In.Flags>>i&1 == 1 {
			s += " " + name
		}
	}
	if c.In.N != 0 {
		s += fmt.Sprintf(" %d", c.In.N)
	}
	switch {
	case c.Nothing:
		return s + " → nothing done"
	case c.Unknown:
		return s + " → unknown"
	case c.Pending():
		return s
	}
	return fmt.Sprintf("%s → %s [%d-%d]", s, c.answer(), c.Began, c.Ended)
}

func (c *Call) answer() string {
	switch c.Code {
	case command.OK:
		return "OK"
	case command.Nil:
		return "nil"
	case HeadCode:
		return fmt.Sprintf("something until %d", c.N)
	case command.Bulk:
		if c.In.Cmd == Head && c.N != 0 {
			return fmt.Sprintf("%s until %d", short(c.Value), c.N)
		}
		return short(c.Value)
	case command.Error:
		return c.Text
	}
	return fmt.Sprint(c.N)
}

func short(s string) string {
	s = strings.ReplaceAll(s, "~", "")
	if len(s) > 60 {
		s = s[:28] + "…" + s[len(s)-28:]
	}
	return fmt.Sprintf("%q", s)
}
