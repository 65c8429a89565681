package command

import (
	"strconv"

	"github.com/distributedstorage/ds/internal/kv"
)

// String commands: GET, SET, APPEND, INCR and their variants.
var Get = register(Command{Name: "get", MinArgsForValue: 2, Needs: Value, Run: getOrStream})

var Set = register(Command{Name: "set", Event: "set", Differs: "also supports the options IFEQ, IFNE, IFDEQ and IFDNE of Redis 8.4.", MinArgsForValue: 4, Parse: setArgs, Run: set})

var SetEX = register(Command{Name: "setex", Event: "set", Parse: setexArgs(true), Run: set})

var PSetEX = register(Command{Name: "psetex", Event: "set", Parse: setexArgs(false), Run: set})

var SetNX = register(Command{Name: "setnx", Event: "set", Parse: valueWithFlags(NX), Run: setNX})

var GetSet = register(Command{Name: "getset", Event: "set", MinArgsForValue: 2, Parse: valueWithFlags(GetOld), Run: set})

var GetDel = register(Command{Name: "getdel", MinArgsForValue: 2, Needs: Value, Run: readsString(getDel)})

var GetEX = register(Command{Name: "getex", MinArgsForValue: 2, Needs: Value, Parse: getexArgs, Run: readsString(getEX)})

var MGet = register(Command{Name: "mget", MinArgsForValue: 2, Needs: Value, Run: getOrNil, Fold: List})

var MSet = register(Command{Name: "mset", Event: "set", Run: set, Fold: Each})

var Strlen = register(Command{Name: "strlen", Needs: Length, Run: readsString(strlen)})

var Append = register(Command{Name: "append", Event: "append", Needs: Value, Parse: valueArg, Run: changesString(appendValue)})

var GetRange = register(Command{Name: "getrange", MinArgsForValue: 2, Needs: Value, Parse: twoNumbers, Run: readsString(getRange)})

var Substr = register(Command{Name: "substr", MinArgsForValue: 2, Needs: Value, Parse: twoNumbers, Run: readsString(getRange)})

var SetRange = register(Command{Name: "setrange", Event: "setrange", Needs: Value, Parse: setrangeArgs, Run: changesString(setRange), End: setRangeEnd})

var Incr = register(Command{Name: "incr", Event: "incrby", Needs: Value, Parse: fixedIncrement(1), Run: changesString(incrBy)})

var IncrBy = register(Command{Name: "incrby", Event: "incrby", Needs: Value, Parse: oneNumber, Run: changesString(incrBy)})

var Decr = register(Command{Name: "decr", Event: "incrby", Needs: Value, Parse: fixedIncrement(-1), Run: changesString(incrBy)})

var DecrBy = register(Command{Name: "decrby", Event: "incrby", Needs: Value, Parse: decrArgs, Run: changesString(incrBy)})

var IncrByFloat = register(Command{Name: "incrbyfloat", Event: "incrbyfloat", Needs: Value, Parse: valueArg, Run: changesString(incrByFloat)})

// readsString makes a handler fail on a collection, which counts as a hit.
func readsString(handler func(*Record, *Args, *Env) Reply) func(*Record, *Args, *Env) Reply {
	return func(r *Record, a *Args, e *Env) Reply {
		if !r.isString() {
			return r.LookedUp(wrongType)
		}
		return handler(r, a, e)
	}
}

// changesString is like readsString, for a command that counts no hits.
func changesString(handler func(*Record, *Args, *Env) Reply) func(*Record, *Args, *Env) Reply {
	return func(r *Record, a *Args, e *Env) Reply {
		if !r.isString() {
			return wrongType
		}
		return handler(r, a, e)
	}
}

func get(r *Record, _ *Args, e *Env) Reply {
	if !r.isString() {
		return r.LookedUp(wrongType)
	}
	return r.replyString(e)
}

// getOrStream implements GET. It streams a string above Env.MaxValue, which thus stays readable however little memory
// is left for transactions.
func getOrStream(r *Record, a *Args, e *Env) Reply {
	if r.Type == kv.TypePagedString && e.MayStream {
		if length := r.StringLength(e); int64(length) > e.MaxValue {
			return r.streamString(length, e)
		}
	}
	return get(r, a, e)
}

// getOrNil implements MGET, to which a collection looks like a missing key.
func getOrNil(r *Record, _ *Args, e *Env) Reply {
	if !r.isString() {
		return r.LookedUp(Reply{Kind: Nil})
	}
	return r.replyString(e)
}

// set implements SET with all its options. SETEX, PSETEX, SETNX, GETSET and MSET are special cases of it.
func set(r *Record, a *Args, e *Env) Reply {
	reply := Reply{Kind: OK}
	if a.Flags&GetOld != 0 {
		if reply = get(r, a, e); reply.Kind == Error {
			return reply
		}
	}
	value, match := a.splitMatch()
	ok, text := r.meetsCondition(a.Flags, match, e)
	if text != "" {
		return ErrorReply(text)
	}
	if !ok {
		if a.Flags&GetOld == 0 {
			reply = Reply{Kind: Nil}
		}
		return reply
	}
	expiry := int64(0)
	if a.Flags&KeepTTL != 0 {
		expiry = r.Expiry
	}
	r.putString(value, a.expiry(expiry, e), e)
	return reply
}

// expiry returns the expiry that the arguments specify, or fallback if they specify none.
func (a *Args) expiry(fallback int64, e *Env) int64 {
	switch {
	case a.Flags&PX != 0:
		return e.ExpiryAfter(a.N)
	case a.Flags&PXAT != 0:
		return e.fromWall(a.N)
	case a.Flags&NoExpiry != 0:
		return 0
	}
	return fallback
}

func setNX(r *Record, a *Args, e *Env) Reply {
	if set(r, a, e).Kind == Nil {
		return IntReply(0)
	}
	return IntReply(1)
}

func getDel(r *Record, _ *Args, e *Env) Reply {
	reply := r.replyString(e)
	if r.Live {
		r.Delete()
	}
	return reply
}

func getEX(r *Record, a *Args, e *Env) Reply {
	reply := r.replyString(e)
	if a.DeferredError != "" && r.Live {
		reply.Kind, reply.Text, reply.Bytes = Error, a.DeferredError, nil
		return reply
	}
	if at := a.expiry(r.Expiry, e); r.Live && at != r.Expiry {
		r.setExpiry(at, e)
	}
	return reply
}

func strlen(r *Record, _ *Args, e *Env) Reply { return r.replyInt(int64(r.StringLength(e))) }

func appendValue(r *Record, a *Args, e *Env) Reply {
	s := r.openString(e)
	n := s.Len() + len(a.Value)
	if int64(n) > e.MaxString() {
		return e.refuseLength(errBeyondRedis)
	}
	s.WriteAt(a.Value, s.Len())
	s.save()
	return IntReply(int64(n))
}

// getRange counts negative positions from the end of the value.
func getRange(r *Record, a *Args, e *Env) Reply {
	s := r.openString(e)
	length, from, to := int64(s.Len()), a.N, a.M
	empty := from < 0 && to < 0 && from > to
	if from < 0 {
		from = max(0, length+from)
	}
	if to < 0 {
		to = max(0, length+to)
	}
	to = min(to, length-1)
	reply := r.LookedUp(Reply{Kind: Bulk})
	switch {
	case empty || from > to:
	case s.pieces != nil:
		reply.Bytes = s.pieces.copyRange(int(from), int(to+1))
	case r.ownsValue && to-from < length/2: // otherwise the next write would copy the whole value
		reply.Bytes = append([]byte(nil), r.Value[from:to+1]...)
	default:
		reply.Bytes = r.ReplyValue().Bytes[from : to+1]
		r.PartialBytes += len(reply.Bytes)
	}
	return reply
}

func setRangeEnd(a *Args) int64 {
	if len(a.Value) == 0 {
		return 0
	}
	return saturatingAdd(a.N, int64(len(a.Value)))
}

// setRange fills the gap with zeros if the offset lies beyond the end of the value.
func setRange(r *Record, a *Args, e *Env) Reply {
	if len(a.Value) == 0 {
		return IntReply(int64(r.StringLength(e)))
	}
	end := setRangeEnd(a)
	if a.N > maxRedisString || end > maxRedisString {
		return ErrorReply(errBeyondRedis)
	}
	if end > e.MaxString() {
		return ErrorReply(ErrTooLong)
	}
	s := r.openString(e)
	length := max(int64(s.Len()), end)
	s.WriteAt(a.Value, int(a.N))
	s.save()
	return IntReply(length)
}

func incrBy(r *Record, a *Args, e *Env) Reply {
	n := int64(0)
	if r.Live {
		var ok bool
		n, ok = ParseInt(r.readWhole(e))
		if !ok {
			return ErrorReply(ErrNotInteger)
		}
	}
	sum := n + a.N
	if (sum > n) != (a.N > 0) && a.N != 0 {
		return ErrorReply(ErrOverflow)
	}
	r.commitValue(strconv.AppendInt(r.mutableValue(20)[:0], sum, 10))
	return IntReply(sum)
}

func incrByFloat(r *Record, a *Args, e *Env) Reply {
	sum, ok := parseFloat(a.Value)
	if !ok {
		return ErrorReply(ErrNotFloat)
	}
	if r.Live {
		n, ok := parseFloat(r.readWhole(e))
		if !ok {
			return ErrorReply(ErrNotFloat)
		}
		if n.IsInf() || sum.IsInf() {
			return ErrorReply(ErrNaN)
		}
		sum.Add(n, sum)
	}
	if sum.IsInf() {
		return ErrorReply(ErrNaN)
	}
	r.commitValue(appendFloat(r.mutableValue(32)[:0], sum))
	reply := r.ReplyValue()
	reply.Hits = 0
	return reply
}
