package command

import (
	"slices"
	"strconv"

	"github.com/distributedstorage/ds/internal/command/spec"
	"github.com/distributedstorage/ds/internal/kv/tree"
)

// The commands for the expiry of hash fields, of Redis 7.4 and 8.0.
var (
	_ = RegisterOnKey(Command{Name: "hexpire"}, hexpire("hexpire", inSecondsFromNow))
	_ = RegisterOnKey(Command{Name: "hpexpire"}, hexpire("hpexpire", inMillisFromNow))
	_ = RegisterOnKey(Command{Name: "hexpireat"}, hexpire("hexpireat", atUnixSeconds))
	_ = RegisterOnKey(Command{Name: "hpexpireat"}, hexpire("hpexpireat", atUnixMillis))
	_ = RegisterOnKey(Command{Name: "httl"}, httl(inSecondsFromNow))
	_ = RegisterOnKey(Command{Name: "hpttl"}, httl(inMillisFromNow))
	_ = RegisterOnKey(Command{Name: "hexpiretime"}, httl(atUnixSeconds))
	_ = RegisterOnKey(Command{Name: "hpexpiretime"}, httl(atUnixMillis))
	_ = RegisterOnKey(Command{Name: "hpersist"}, writingHash(hpersist))
	_ = RegisterOnKey(Command{Name: "hgetdel", MinArgsForValue: 2}, writingHash(hgetDel))
	_ = RegisterOnKey(Command{Name: "hgetex", MinArgsForValue: 2}, writingHash(hgetEX))
	_ = RegisterOnKey(Command{Name: "hsetex"}, limited(hsetEX))
)

// The replies for one field.
const (
	fieldMissing      = -2
	fieldHasNoExpiry  = -1
	fieldNotChanged   = 0
	fieldChanged      = 1
	fieldWasDiscarded = 2 // the new expiry has passed
)

// timeUnit is how a command states an expiry.
type timeUnit struct {
	millis   int64
	absolute bool
}

var (
	inSecondsFromNow = timeUnit{1000, false}
	inMillisFromNow  = timeUnit{1, false}
	atUnixSeconds    = timeUnit{1000, true}
	atUnixMillis     = timeUnit{1, true}
)

// parseTimeOption returns the unit of the options EX, PX, EXAT and PXAT.
func parseTimeOption(word []byte) (u timeUnit, ok bool) {
	i := slices.IndexFunc([]string{"ex", "px", "exat", "pxat"}, func(name string) bool { return EqualFold(word, name) })
	return [...]timeUnit{{}, inSecondsFromNow, inMillisFromNow, atUnixSeconds, atUnixMillis}[i+1], i >= 0
}

// maxFieldExpiry is the latest expiry that Redis accepts for a field, in Unix milliseconds.
const maxFieldExpiry = 1<<46 - 1

// parse converts an argument of the named command to an expiry. text is an error reply, or "".
func (u timeUnit) parse(arg []byte, name string, now int64, e *Env) (at int64, text string) {
	n, ok := ParseInt(arg)
	limit := int64(maxFieldExpiry)
	if !u.absolute {
		limit -= e.ToWall(now)
	}
	switch {
	case !ok:
		return 0, ErrNotInteger
	case n < 0:
		return 0, "ERR invalid expire time, must be >= 0"
	case n > limit/u.millis:
		return 0, "ERR invalid expire time in '" + name + "' command"
	case u.absolute:
		return e.fromWall(n * u.millis), ""
	}
	return max(1, now+n*u.millis), ""
}

const errFieldCount = "ERR Number of fields must be a positive integer"

// parseFields parses "FIELDS numfields field...". badCount is the error for a count that is not positive.
func parseFields(args [][]byte, badCount string) (names [][]byte, text string) {
	if len(args) < 2 || !EqualFold(args[0], "fields") {
		return nil, "ERR Mandatory argument FIELDS is missing or not at the right position"
	}
	if n, ok := ParseInt(args[1]); !ok || n < 1 {
		return nil, badCount
	} else if n != int64(len(args)-2) {
		return nil, "ERR The `numfields` parameter must match the number of arguments"
	}
	return args[2:], ""
}

// The options that may precede or follow the fields.
var (
	hexpireWords = []string{"nx", "xx", "gt", "lt"}
	hgetexWords  = []string{"ex", "px", "exat", "pxat", "persist"}
	hsetexWords  = []string{"ex", "px", "exat", "pxat", "keepttl", "fnx", "fxx"}
)

// moveFieldsLast returns args with "FIELDS numfields field..." at the end, if one of the options follows that block.
// Each field has width arguments. It does not modify args.
func moveFieldsLast(args [][]byte, width int, options []string) [][]byte {
	start := slices.IndexFunc(args, func(word []byte) bool { return EqualFold(word, "fields") })
	if start < 0 || start+1 == len(args) {
		return args
	}
	count, ok := ParseInt(args[start+1])
	if !ok || count < 1 || count > int64(len(args)) {
		return args
	}
	end := start + 2 + int(count)*width
	if end >= len(args) || !slices.ContainsFunc(options, func(option string) bool { return EqualFold(args[end], option) }) {
		return args
	}
	return slices.Concat(args[:start], args[end:], args[start:end])
}

// replyPerField returns an array with the result of visit for each existing field, and fieldMissing for the
// others.
func (h *hash) replyPerField(names [][]byte, visit func(rank int, key []byte, f field) int64) Reply {
	results := make([]int64, len(names))
	for i := range inTreeOrder(names, 1, h.e) {
		key := hashedKey(names[i])
		if rank, f, found := h.find(key); found {
			results[i] = visit(rank, key, f)
		} else {
			results[i] = fieldMissing
		}
	}
	reply := Reply{Kind: Array}
	for _, n := range results {
		reply.Add(IntReply(n))
	}
	return reply
}

// saveExpiry saves a hash in which n fields were given the expiry at, or 0 to persist.
func (h *hash) saveExpiry(at int64, n int) {
	switch {
	case !h.c.Changed():
	case at == 0:
		h.save("hpersist")
	case at <= h.now:
		h.save("hdel")
	default:
		h.purge(min(2*n, purgeBatch)) // so that writers cannot outrun the background purge
		h.save("hexpire")
	}
}

func hexpire(name string, unit timeUnit) keyHandler {
	return writingHash(func(h hash, args [][]byte) Reply {
		at, text := unit.parse(args[0], name, h.now, h.e)
		if text != "" {
			return ErrorReply(text)
		}
		args = moveFieldsLast(args[1:], 1, hexpireWords)
		var condition Flag
		if i := slices.IndexFunc(hexpireWords, func(word string) bool { return EqualFold(args[0], word) }); i >= 0 {
			condition, args = [...]Flag{NX, XX, GT, LT}[i], args[1:]
		}
		names, text := parseFields(args, "ERR Parameter `numFields` should be greater than 0")
		if text != "" {
			return ErrorReply(text)
		}
		reply := h.replyPerField(names, func(rank int, key []byte, f field) int64 {
			switch {
			case !mayExpire(f.expiry, condition, at):
				return fieldNotChanged
			case h.setExpiry(rank, key, f, at):
				return fieldWasDiscarded
			}
			return fieldChanged
		})
		h.saveExpiry(at, len(names))
		return reply
	})
}

func httl(unit timeUnit) keyHandler {
	return readingHash(func(h hash, args [][]byte) Reply {
		names, text := parseFields(args, errFieldCount)
		if text != "" {
			return ErrorReply(text)
		}
		return h.replyPerField(names, func(_ int, _ []byte, f field) int64 {
			millis := f.expiry - h.now
			if f.expiry == 0 {
				return fieldHasNoExpiry
			} else if unit.absolute {
				millis = h.e.ToWall(f.expiry)
			}
			return (millis + unit.millis - 1) / unit.millis
		})
	})
}

func hpersist(h hash, args [][]byte) Reply {
	names, text := parseFields(args, errFieldCount)
	if text != "" {
		return ErrorReply(text)
	}
	reply := h.replyPerField(names, func(rank int, key []byte, f field) int64 {
		if f.expiry == 0 {
			return fieldHasNoExpiry
		}
		h.setExpiry(rank, key, f, 0)
		return fieldChanged
	})
	h.saveExpiry(0, len(names))
	return reply
}

func hgetDel(h hash, args [][]byte) Reply { return h.getAndExpire(args, h.now) }

func hgetEX(h hash, args [][]byte) Reply {
	args = moveFieldsLast(args, 1, hgetexWords)
	unit, ok := parseTimeOption(args[0])
	switch {
	case EqualFold(args[0], "persist"):
		return h.getAndExpire(args[1:], 0)
	case !ok:
		return h.getAndExpire(args, keepExpiry)
	}
	at, text := unit.parse(args[1], "hgetex", h.now, h.e)
	if text != "" {
		return ErrorReply(text)
	}
	return h.getAndExpire(args[2:], at)
}

// getAndExpire replies with the values of the fields that args lists, and gives them an expiry.
func (h *hash) getAndExpire(args [][]byte, at int64) Reply {
	names, text := parseFields(args, errFieldCount)
	if text != "" {
		return ErrorReply(text)
	}
	reply := Reply{Kind: Array}
	for _, name := range names {
		key := hashedKey(name)
		rank, f, found := h.find(key)
		if !found {
			reply.Add(Reply{Kind: Nil})
			continue
		}
		if reply.addBulk(f.value); h.e.tooLong(len(reply.Bytes)) {
			return ErrorReply(ErrReplyTooLarge)
		}
		if at != keepExpiry && (at != 0 || f.expiry != 0) {
			h.setExpiry(rank, key, f, at)
		}
	}
	h.saveExpiry(at, len(names))
	return reply
}

// hsetexOptions are the parsed arguments of HSETEX.
type hsetexOptions struct {
	condition Flag  // NX or XX
	expiry    int64 // as for hash.put
	pairs     [][]byte
}

// parse returns an error reply, or "".
func (o *hsetexOptions) parse(args [][]byte, now int64, e *Env) (text string) {
	args = moveFieldsLast(args, 2, hsetexWords)
	for ; len(args) > 0 && !EqualFold(args[0], "fields") && text == ""; args = args[1:] {
		unit, timed := parseTimeOption(args[0])
		keeps, absent, present := EqualFold(args[0], "keepttl"), EqualFold(args[0], "fnx"), EqualFold(args[0], "fxx")
		switch {
		case (timed || keeps) && o.expiry != 0:
			return "ERR Only one of EX, PX, EXAT, PXAT or KEEPTTL arguments can be specified"
		case (absent || present) && o.condition != 0:
			return "ERR Only one of FXX or FNX arguments can be specified"
		case timed && len(args) == 1:
			return "ERR missing expire time"
		case timed:
			args = args[1:]
			o.expiry, text = unit.parse(args[0], "hsetex", now, e)
		case keeps:
			o.expiry = keepExpiry
		case absent:
			o.condition = NX
		case present:
			o.condition = XX
		default:
			return "ERR unknown argument: " + spec.Clip(args[0], spec.MaxQuotedArg)
		}
	}
	if text != "" {
		return text
	} else if len(args) < 4 {
		return ArityError("hsetex")
	}
	o.pairs = args[2:]
	if n, ok := ParseInt(args[1]); !ok || n < 1 || n >= 1<<31 {
		return "ERR invalid number of fields"
	} else if 2*n != int64(len(o.pairs)) {
		return ArityError("hsetex")
	}
	return ""
}

func hsetEX(r *Record, args [][]byte, e *Env) Reply {
	var o hsetexOptions
	if text := o.parse(args, r.fieldClock(e), e); text != "" {
		return ErrorReply(text)
	}
	h, ok := r.openHash(e)
	if !ok {
		return wrongType
	}
	for i := 0; o.condition != 0 && i < len(o.pairs); i += 2 {
		// A run that lacks pages goes on, so that it requests all of them at once.
		if _, found := h.get(o.pairs[i]); found != (o.condition == XX) && !e.Trees.Lacks() {
			return IntReply(0)
		}
	}
	switch {
	case o.expiry <= 0:
		h.put(o.pairs, o.expiry)
		h.save("hset")
	case o.expiry <= h.now:
		h.removeAll(o.pairs, 2)
		r.AddEvent("hset")
		h.save("hdel")
	default:
		h.purge(min(len(o.pairs), purgeBatch)) // as in saveExpiry
		h.put(o.pairs, o.expiry)
		r.AddEvent("hset")
		h.save("hexpire")
	}
	return IntReply(1)
}

// purgeBatch is the number of expired fields that one command removes at most. Their pages fit the budget of
// an ordinary run.
const purgeBatch = 128

// PurgeFields removes some of a hash's expired fields. The router runs it itself: see package pages.
var PurgeFields = &Command{Name: "purge-fields", Row: spec.Row{Group: "hash", Flags: spec.Write}, Needs: Value, NoTouch: true, Run: purgeFields}

func purgeFields(r *Record, a *Args, e *Env) Reply {
	r.beginEvents(a)
	if r.fieldTimes.First != 0 {
		e.Trees.CloseAll()
		h, _ := r.openHash(e)
		h.purge(purgeBatch)
		h.save("")
	}
	return Reply{Kind: OK}
}

// findNextFieldExpiry prepares Record.WatchedUntil.
func (r *Record) findNextFieldExpiry(e *Env) {
	if r.nextFieldExpiry = r.fieldTimes.First; r.nextFieldExpiry != 0 && r.nextFieldExpiry <= r.fieldClock(e) {
		e.Trees.CloseAll()
		h, _ := r.openHash(e)
		r.nextFieldExpiry = indexedExpiry(h.c, indexRank(h.c, h.now+1))
	}
}

// WatchedUntil returns the time at which the key or one of its fields next expires, or 0. It is valid after
// Watch has run on the record.
func (r *Record) WatchedUntil() int64 {
	if r.Expiry == 0 || r.nextFieldExpiry == 0 {
		return max(r.Expiry, r.nextFieldExpiry)
	}
	return min(r.Expiry, r.nextFieldExpiry)
}

// expiringHashName is the type that DS SNAPSHOT reports for a hash with expiring fields.
const expiringHashName = "hash-with-expiry"

// snapshot returns the Range that DS SNAPSHOT reads, and the name of its type.
func (h *hash) snapshot() (Range, string) {
	if !h.expires() {
		return h.all(Map, addFieldAndValue), h.r.Type.String()
	}
	clock := Env{WallOffset: h.e.WallOffset}
	return h.all(Triples, func(reply *Reply, it tree.Item) {
		f, expiry := decodeField(it.Value), int64(fieldHasNoExpiry)
		if f.expiry != 0 {
			expiry = clock.ToWall(f.expiry)
		}
		for _, b := range [...][]byte{memberOf(it.Key), f.value, strconv.AppendInt(nil, expiry, 10)} {
			reply.Bytes = (&Reply{Kind: Bulk, Bytes: b}).Append(reply.Bytes)
		}
		reply.N++
	}), expiringHashName
}
