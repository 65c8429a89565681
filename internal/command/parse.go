package command

import (
	"math"

	"github.com/distributedstorage/ds/internal/command/spec"
)

// This file parses command arguments. Parsing happens before any record is read, so an invalid argument is
// rejected immediately.

// maxTTL is the largest accepted relative expiry in milliseconds. Adding it to any time up to the year 2039
// does not overflow. Redis has the same limit, but computes it from the current time.
const maxTTL = math.MaxInt64 - 1<<41

// ParseArgs parses a command's arguments into a. It returns an error reply, or "". databases is the number
// of databases. As in Redis, an out-of-range database takes precedence over errors in later arguments.
func (c *Command) ParseArgs(argv [][]byte, a *Args, databases int) string {
	text := c.parseArgs(argv, a)
	if int(a.OtherDB) > databases {
		return ErrDB
	}
	return text
}

func (c *Command) parseArgs(argv [][]byte, a *Args) string {
	*a = Args{}
	if c.NumKeys > 0 {
		if text := c.CheckNumKeys(argv); text != "" {
			return text
		}
	}
	switch {
	case c.Parse != nil:
		return c.Parse(c, argv, a)
	case c.Step == 2 && len(argv)%2 == 0:
		return ArityError(c.Name)
	case c.Step == 2:
		a.Value = argv[2]
	}
	return ""
}

// ArityError returns the error reply for a wrong number of arguments.
func ArityError(name string) string {
	return "ERR wrong number of arguments for '" + name + "' command"
}

func expiryError(c *Command) string { return "ERR invalid expire time in '" + c.Name + "' command" }

// oneNumber parses the argument after the key into N.
func oneNumber(_ *Command, argv [][]byte, a *Args) string {
	return parseNumbers(a, argv[2])
}

// twoNumbers parses the two arguments after the key into N and M.
func twoNumbers(_ *Command, argv [][]byte, a *Args) string {
	return parseNumbers(a, argv[2], argv[3])
}

func parseNumbers(a *Args, texts ...[]byte) string {
	for i, text := range texts {
		n, ok := ParseInt(text)
		if !ok {
			return ErrNotInteger
		}
		if i == 0 {
			a.N = n
		} else {
			a.M = n
		}
	}
	return ""
}

// valueArg stores the argument after the key in Value.
func valueArg(_ *Command, argv [][]byte, a *Args) string {
	a.Value = argv[2]
	return ""
}

// valueWithFlags is like valueArg, for a command whose name implies options: SETNX is SET with NX.
func valueWithFlags(f Flag) func(*Command, [][]byte, *Args) string {
	return func(_ *Command, argv [][]byte, a *Args) string {
		a.Flags, a.Value = f, argv[2]
		return ""
	}
}

// options holds the options of SET and GETEX during parsing.
type options struct {
	flags   Flag
	expiry  []byte // the argument of EX, PX, EXAT or PXAT
	match   []byte // the argument of IFEQ, IFNE, IFDEQ or IFDNE
	seconds bool
	unit    unit
}

type unit uint8

const (
	unitNone unit = iota
	unitEX
	unitPX
	unitEXAT
	unitPXAT
)

// parse parses the options of SET, or of GETEX if set is false. It reports whether Redis would accept the
// syntax.
func (o *options) parse(args [][]byte, set bool) bool {
	for i := 0; i < len(args); i++ {
		a := args[i]
		if u := expiryUnit(a); u != unitNone {
			conflict := o.flags&(KeepTTL|NoExpiry) != 0 || o.unit != unitNone && o.unit != u
			if conflict || i+1 >= len(args) {
				return false
			}
			i++
			o.unit, o.expiry, o.seconds = u, args[i], u == unitEX || u == unitEXAT
			continue
		}
		if f := parseCondition(a); set && f != 0 && i+1 < len(args) && (o.conditions() == 0 || o.conditions() == f) {
			i++
			o.flags, o.match = o.flags|f, args[i]
			continue
		}
		if !o.parseFlag(a, set) {
			return false
		}
	}
	switch o.unit {
	case unitEX, unitPX:
		o.flags |= PX
	case unitEXAT, unitPXAT:
		o.flags |= PXAT
	}
	return true
}

// conditions returns the flags that make SET conditional.
func (o *options) conditions() Flag { return o.flags & (NX | XX | IfEQ | IfNE | Digest) }

// parseFlag parses an option that has no argument.
func (o *options) parseFlag(a []byte, set bool) bool {
	switch {
	case set && EqualFold(a, "nx") && o.conditions()&^NX == 0:
		o.flags |= NX
	case set && EqualFold(a, "xx") && o.conditions()&^XX == 0:
		o.flags |= XX
	case set && EqualFold(a, "get"):
		o.flags |= GetOld
	case set && EqualFold(a, "keepttl") && o.unit == unitNone:
		o.flags |= KeepTTL
	case !set && EqualFold(a, "persist") && o.unit == unitNone:
		o.flags |= NoExpiry
	default:
		return false
	}
	return true
}

func expiryUnit(a []byte) unit {
	switch {
	case EqualFold(a, "ex"):
		return unitEX
	case EqualFold(a, "px"):
		return unitPX
	case EqualFold(a, "exat"):
		return unitEXAT
	case EqualFold(a, "pxat"):
		return unitPXAT
	}
	return unitNone
}

// expiryMillis returns the expiry in milliseconds: relative with PX, wall-clock time with PXAT. text is an
// error reply, or "".
func (o *options) expiryMillis(c *Command) (n int64, text string) {
	if o.flags&(PX|PXAT) == 0 {
		return 0, ""
	}
	n, ok := ParseInt(o.expiry)
	if !ok {
		return 0, ErrNotInteger
	}
	if n <= 0 || o.seconds && n > math.MaxInt64/1000 {
		return 0, expiryError(c)
	}
	if o.seconds {
		n *= 1000
	}
	if o.flags&PX != 0 && n > maxTTL {
		return 0, expiryError(c)
	}
	return n, ""
}

func setArgs(c *Command, argv [][]byte, a *Args) (text string) {
	a.Value = argv[2]
	if len(argv) == 3 {
		return ""
	}
	var o options
	if !o.parse(argv[3:], true) {
		return ErrSyntax
	}
	a.Flags = o.flags
	if o.flags&(IfEQ|IfNE) != 0 {
		a.packMatch(o.match)
	}
	a.N, text = o.expiryMillis(c)
	return text
}

// setexArgs returns the parser for SETEX (seconds) or PSETEX (milliseconds).
func setexArgs(seconds bool) func(*Command, [][]byte, *Args) string {
	return func(c *Command, argv [][]byte, a *Args) (text string) {
		a.Flags, a.Value = PX, argv[3]
		a.N, text = (&options{flags: PX, expiry: argv[2], seconds: seconds}).expiryMillis(c)
		return text
	}
}

// getexArgs defers the error for an invalid expiry, because Redis ignores it if the key is missing.
func getexArgs(c *Command, argv [][]byte, a *Args) string {
	var o options
	if !o.parse(argv[2:], false) {
		return ErrSyntax
	}
	a.Flags = o.flags
	a.N, a.DeferredError = o.expiryMillis(c)
	return ""
}

// expireArgs returns the parser for EXPIRE, PEXPIRE, EXPIREAT or PEXPIREAT. Unlike SET, they accept times
// in the past.
func expireArgs(kind Flag, seconds bool) func(*Command, [][]byte, *Args) string {
	return func(c *Command, argv [][]byte, a *Args) string {
		flags, text := expireOptions(argv[3:])
		if text != "" {
			return text
		}
		n, ok := ParseInt(argv[2])
		switch {
		case !ok:
			return ErrNotInteger
		case seconds && (n > math.MaxInt64/1000 || n < math.MinInt64/1000):
			return expiryError(c)
		case seconds:
			n *= 1000
		}
		if kind == PX && n > maxTTL {
			return expiryError(c)
		}
		a.Flags, a.N = flags|kind, n
		return ""
	}
}

// expireOptions parses NX, XX, GT and LT.
func expireOptions(args [][]byte) (f Flag, text string) {
	for _, a := range args {
		switch {
		case EqualFold(a, "nx"):
			f |= NX
		case EqualFold(a, "xx"):
			f |= XX
		case EqualFold(a, "gt"):
			f |= GT
		case EqualFold(a, "lt"):
			f |= LT
		default:
			return 0, "ERR Unsupported option " + spec.Clip(a, spec.MaxQuotedArg)
		}
	}
	if f&NX != 0 && f&(XX|GT|LT) != 0 {
		return 0, "ERR NX and XX, GT or LT options at the same time are not compatible"
	}
	if f&GT != 0 && f&LT != 0 {
		return 0, "ERR GT and LT options at the same time are not compatible"
	}
	return f, ""
}

func decrArgs(_ *Command, argv [][]byte, a *Args) string {
	n, ok := ParseInt(argv[2])
	switch {
	case !ok:
		return ErrNotInteger
	case n == math.MinInt64:
		return "ERR decrement would overflow"
	}
	a.N = -n
	return ""
}

// fixedIncrement returns a parser that sets the increment implied by the command's name: 1 for INCR, -1 for
// DECR.
func fixedIncrement(n int64) func(*Command, [][]byte, *Args) string {
	return func(_ *Command, _ [][]byte, a *Args) string {
		a.N = n
		return ""
	}
}

func setrangeArgs(_ *Command, argv [][]byte, a *Args) string {
	a.Value = argv[3]
	if text := parseNumbers(a, argv[2]); text != "" {
		return text
	}
	if a.N < 0 {
		return ErrOffset
	}
	return ""
}
