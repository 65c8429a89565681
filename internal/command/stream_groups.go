package command

import (
	"strconv"
	"strings"

	"github.com/distributedstorage/ds/internal/command/spec"
)

// This file implements XGROUP, XACK and XPENDING.

var (
	_ = registerOnStream(Command{Name: "xgroup|create"}, xgroupCreate)
	_ = registerOnStream(Command{Name: "xgroup|setid"}, onGroup(xgroupSetID))
	_ = registerOnStream(Command{Name: "xgroup|destroy"}, xgroupDestroy)
	_ = registerOnStream(Command{Name: "xgroup|createconsumer"}, onGroup(xgroupCreateConsumer))
	_ = registerOnStream(Command{Name: "xgroup|delconsumer"}, onGroup(xgroupDelConsumer))
	_ = registerOnStream(Command{Name: "xack"}, countingLookup(xack))
	_ = registerOnStream(Command{Name: "xpending", MinArgsForValue: 6}, countingLookup(xpending))
)

const errGroupNeedsKey = "ERR The XGROUP subcommand requires the key to exist. " +
	"Note that for CREATE you may want to use the MKSTREAM option to create an empty stream automatically."

// maxQuotedName is the maximum number of bytes of a key or group that an error quotes.
const maxQuotedName = 1024

func noKeyOrGroup(key, group []byte) string {
	return "NOGROUP No such key '" + spec.Clip(key, maxQuotedName) + "' or consumer group '" + spec.Clip(group, maxQuotedName) + "'"
}

func noGroupInKey(key, group []byte) string {
	return "NOGROUP No such consumer group '" + spec.Clip(group, maxQuotedName) + "' for key name '" + spec.Clip(key, maxQuotedName) + "'"
}

// subcommandSyntax returns the error for a subcommand with invalid options.
func subcommandSyntax(parent string, subcommand []byte) string {
	return "ERR unknown subcommand or wrong number of arguments for '" + spec.Clip(subcommand, spec.MaxQuotedArg) + "'. Try " +
		strings.ToUpper(parent) + " HELP."
}

// countingLookup makes a handler count as a keyspace hit or miss.
func countingLookup(handler func(*Record, [][]byte, *Env) Reply) func(*Record, [][]byte, *Env) Reply {
	return func(r *Record, args [][]byte, e *Env) Reply { return r.LookedUp(handler(r, args, e)) }
}

// openGroup returns the group of a command whose arguments begin with the key and the group.
func (r *Record) openGroup(args [][]byte, e *Env) (g consumerGroup, failure string) {
	s, ok := r.openStream(e)
	if !ok {
		return g, ErrWrongType
	}
	if g, ok = s.findGroup(args[1]); !ok {
		return g, noKeyOrGroup(args[0], args[1])
	}
	return g, ""
}

// groupOptions are the options of XGROUP CREATE and SETID.
type groupOptions struct {
	makesStream bool
	entriesRead int64
}

// parseGroupOptions parses the arguments of XGROUP that follow the ID.
func parseGroupOptions(args [][]byte) (o groupOptions, failure string) {
	o.entriesRead = unknownEntriesRead
	for i, ok := 4, false; i < len(args); i++ {
		switch {
		case EqualFold(args[i], "mkstream") && EqualFold(args[0], "create"):
			o.makesStream = true
		case EqualFold(args[i], "entriesread") && i+1 < len(args):
			i++
			if o.entriesRead, ok = ParseInt(args[i]); !ok {
				return o, ErrNotInteger
			} else if o.entriesRead < unknownEntriesRead {
				return o, "ERR value for ENTRIESREAD must be positive or -1"
			}
		default:
			return o, subcommandSyntax("xgroup", args[0])
		}
	}
	return o, ""
}

// onGroup returns the handler of an XGROUP subcommand whose group must exist.
func onGroup(handler func(r *Record, g *consumerGroup, args [][]byte, e *Env) Reply) func(*Record, [][]byte, *Env) Reply {
	return func(r *Record, args [][]byte, e *Env) Reply {
		_, failure := parseGroupOptions(args)
		s, ok := r.openStream(e)
		switch {
		case failure != "":
			return ErrorReply(failure)
		case !ok:
			return wrongType
		case !r.Live:
			return ErrorReply(errGroupNeedsKey)
		}
		g, found := s.findGroup(args[2])
		if !found {
			return ErrorReply(noGroupInKey(args[1], args[2]))
		}
		return handler(r, &g, args, e)
	}
}

// moveTo sets the group's position to "$", or to an ID that parse accepts.
func (g *consumerGroup) moveTo(text []byte, parse func([]byte, uint64) (streamID, bool)) (ok bool) {
	if EqualFold(text, "$") {
		g.delivered = g.s.readHeader().lastID
		return true
	}
	g.delivered, ok = parse(text, 0)
	return ok
}

func xgroupCreate(r *Record, args [][]byte, e *Env) Reply {
	o, failure := parseGroupOptions(args)
	s, ok := r.openStream(e)
	switch {
	case failure != "":
		return ErrorReply(failure)
	case !ok:
		return wrongType
	case !r.Live && !o.makesStream:
		return ErrorReply(errGroupNeedsKey)
	case len(args) > 7:
		return ErrorReply(subcommandSyntax("xgroup", args[0]))
	case len(args[2]) > maxGroupName:
		return ErrorReply(errGroupName)
	}
	g, exists := s.findGroup(args[2])
	switch {
	case !g.moveTo(args[3], parseStreamID):
		return ErrorReply(errStreamID)
	case exists:
		return ErrorReply("BUSYGROUP Consumer Group name already exists")
	}
	s.create()
	g.entriesRead = min(o.entriesRead, s.readHeader().added)
	if g.write(); r.Live {
		r.saveStreamState(s, "xgroup-create")
	} else {
		r.saveStream(s, "xgroup-create")
	}
	return Reply{Kind: OK}
}

func xgroupSetID(r *Record, g *consumerGroup, args [][]byte, _ *Env) Reply {
	switch {
	case len(args) > 6:
		return ErrorReply(subcommandSyntax("xgroup", args[0]))
	case !g.moveTo(args[3], parseIDOrEdge):
		return ErrorReply(errStreamID)
	}
	o, _ := parseGroupOptions(args)
	g.s.MarkDraining()
	g.entriesRead, r.Regrouped = min(o.entriesRead, g.s.readHeader().added), true
	g.write()
	r.saveStreamState(g.s, "xgroup-setid")
	return Reply{Kind: OK}
}

func xgroupDestroy(r *Record, args [][]byte, e *Env) Reply {
	s, ok := r.openStream(e)
	switch {
	case !ok:
		return wrongType
	case !r.Live:
		return ErrorReply(errGroupNeedsKey)
	}
	g, found := s.findGroup(args[2])
	if found {
		s.MarkDraining()
		g.remove()
		r.Regrouped = true
		r.saveStreamState(s, "xgroup-destroy")
	}
	return IntReply(BoolToInt(found))
}

func xgroupCreateConsumer(r *Record, g *consumerGroup, args [][]byte, e *Env) Reply {
	if len(args[3]) > maxGroupName {
		return ErrorReply(errGroupName)
	}
	_, found := g.findConsumer(args[3])
	if !found {
		r.saveStreamState(g.s, g.touchConsumer(args[3], e.wallMillis(), false))
	}
	return IntReply(BoolToInt(!found))
}

func xgroupDelConsumer(r *Record, g *consumerGroup, args [][]byte, _ *Env) Reply {
	const batch = 256
	key := g.consumerKey(args[3])
	pending := g.s.countIDs(key)
	g.s.MarkDraining()
	for left := pending; left > 0; left -= batch {
		for _, id := range g.s.firstIDs(key, streamID{}, batch) {
			g.removePending(id)
		}
	}
	g.s.removePrefix(key)
	r.saveStreamState(g.s, "xgroup-delconsumer")
	return IntReply(pending)
}

func xack(r *Record, args [][]byte, e *Env) Reply {
	g, failure := r.openGroup(args, e)
	ids, valid := parseStreamIDs(args[2:])
	switch {
	case failure == ErrWrongType:
		return wrongType
	case failure != "":
		return IntReply(0)
	case !valid:
		return ErrorReply(errStreamID)
	}
	g.s.MarkDraining()
	var n int64
	for _, id := range ids {
		n += BoolToInt(g.removePending(id))
	}
	r.saveStreamState(g.s, "")
	return IntReply(n)
}

// pendingQuery holds the arguments of XPENDING's long form.
type pendingQuery struct {
	minIdle, count int64
	first, last    streamID
	consumer       [][]byte // empty for all consumers
}

// parse parses the arguments after the group.
func (q *pendingQuery) parse(args [][]byte) (failure string) {
	ok := false
	if len(args) < 3 || len(args) > 6 {
		return ErrSyntax
	}
	if EqualFold(args[0], "idle") {
		if q.minIdle, ok = ParseInt(args[1]); !ok {
			return ErrNotInteger
		} else if args = args[2:]; len(args) < 3 {
			return ErrSyntax
		}
	}
	if q.count, ok = ParseInt(args[2]); !ok {
		return ErrNotInteger
	}
	q.first, q.last, failure = parseIDInterval(args[0], args[1])
	q.consumer = args[3:]
	return failure
}

func xpending(r *Record, args [][]byte, e *Env) Reply {
	var q pendingQuery
	if len(args) > 2 {
		if failure := q.parse(args[2:]); failure != "" {
			return ErrorReply(failure)
		}
	}
	g, failure := r.openGroup(args, e)
	switch {
	case failure != "":
		return ErrorReply(failure)
	case len(args) == 2:
		return g.summarizePending()
	case q.count <= 0:
		return Reply{Kind: Array}
	}
	reply, now, entries := Reply{Kind: Array}, e.wallMillis(), g.pendingBetween(q.first, q.last)
	if len(q.consumer) > 0 {
		entries = g.ownedBetween(q.consumer[0], q.first, q.last)
	}
	for p := range entries {
		if idle := g.s.idleMillis(p, now); idle >= q.minIdle || g.s.isReleased(p) {
			reply.Add(AggregateReply(Array, p.id.reply(), Reply{Kind: Bulk, Bytes: p.consumer}, IntReply(idle), IntReply(p.deliveries)))
		}
		if reply.N == q.count || e.tooLong(len(reply.Bytes)) {
			break
		}
	}
	return e.limitReply(reply)
}

// limitReply returns an aggregate reply, or the error if it is too long.
func (e *Env) limitReply(reply Reply) Reply {
	if e.tooLong(len(reply.Bytes)) {
		return ErrorReply(ErrReplyTooLarge)
	}
	return reply
}

// summarizePending returns the reply to XPENDING's short form.
func (g *consumerGroup) summarizePending() Reply {
	from, to := g.s.idRanks(stateTree, g.pendingPrefix(), streamID{}, maxStreamID)
	if from == to {
		return AggregateReply(Array, IntReply(0), Reply{Kind: Nil}, Reply{Kind: Nil}, Reply{Kind: NilArray})
	}
	consumers := Reply{Kind: Array}
	for name := range g.consumers() {
		if n := g.s.countIDs(g.consumerKey(name)); n > 0 {
			consumers.Add(AggregateReply(Array, Reply{Kind: Bulk, Bytes: name}, BulkReply(strconv.FormatInt(n, 10))))
		}
		if g.s.e.tooLong(len(consumers.Bytes)) {
			break
		}
	}
	first, _ := g.s.At(stateTree, from)
	last, _ := g.s.At(stateTree, to-1)
	return g.s.e.limitReply(AggregateReply(Array, IntReply(int64(to-from)), idOfKey(first.Key).reply(), idOfKey(last.Key).reply(), consumers))
}
