package command

import (
	"iter"
	"math"
)

// This file implements XINFO.

var (
	_ = registerOnStream(Command{Name: "xinfo|stream", MinArgsForValue: 3, Differs: streamInfoDifferences}, onExistingStream(xinfoStream))
	_ = registerOnStream(Command{Name: "xinfo|groups"}, onExistingStream(xinfoGroups))
	_ = registerOnStream(Command{Name: "xinfo|consumers"}, onExistingStream(xinfoConsumers))
)

const streamInfoDifferences = "the sizes of the radix tree are estimates. Only a stream that has used `IDMP` or `XCFGSET` has their fields, " +
	"and expired IDs count as tracked until `XADD` removes them. Only a group with released entries has `nacked-count`."

func onExistingStream(handler func(s stream, args [][]byte, e *Env) Reply) func(*Record, [][]byte, *Env) Reply {
	return countingLookup(func(r *Record, args [][]byte, e *Env) Reply {
		s, ok := r.openStream(e)
		switch {
		case !ok:
			return wrongType
		case !r.Live:
			return ErrorReply(errNoSuchStream)
		}
		return e.limitReply(handler(s, args, e))
	})
}

// addNamed appends a name and its value to a Map.
func (r *Reply) addNamed(name string, value Reply) {
	r.Add(BulkReply(name))
	r.Add(value)
}

// describeNames returns an Array with a Map for each group or consumer: its name, and what describe adds.
func (s stream) describeNames(names iter.Seq2[[]byte, varints], describe func(info *Reply, name []byte, v varints)) Reply {
	all := Reply{Kind: Array}
	for name, v := range names {
		info := Reply{Kind: Map}
		info.addNamed("name", Reply{Kind: Bulk, Bytes: name})
		describe(&info, name, v)
		if all.Add(info); s.e.tooLong(len(all.Bytes)) {
			break
		}
	}
	return all
}

func xinfoConsumers(s stream, args [][]byte, e *Env) Reply {
	g, found := s.findGroup(args[2])
	if !found {
		return ErrorReply(noGroupInKey(args[1], args[2]))
	}
	return s.describeNames(g.consumers(), func(info *Reply, name []byte, v varints) {
		c, inactive := decodeConsumer(name, v), int64(neverActive)
		if c.active != neverActive {
			inactive = max(0, e.wallMillis()-c.active)
		}
		info.addNamed("pending", IntReply(s.countIDs(g.consumerKey(name))))
		info.addNamed("idle", IntReply(max(0, e.wallMillis()-c.seen)))
		info.addNamed("inactive", IntReply(inactive))
	})
}

func xinfoGroups(s stream, _ [][]byte, _ *Env) Reply {
	positions := s.positions()
	return s.describeNames(s.names(groupsPrefix), func(info *Reply, name []byte, v varints) {
		g := s.decodeGroup(name, v)
		info.addNamed("consumers", IntReply(g.countConsumers()))
		info.addNamed("pending", IntReply(s.countIDs(g.pendingPrefix())))
		g.describeProgress(info, &positions)
	})
}

func (g *consumerGroup) describeProgress(info *Reply, p *streamPositions) {
	read := IntReply(g.entriesRead)
	if g.entriesRead == unknownEntriesRead {
		read = Reply{Kind: Nil}
	}
	info.addNamed("last-delivered-id", g.delivered.reply())
	info.addNamed("entries-read", read)
	info.addNamed("lag", g.lag(p))
}

// parseFull parses FULL [COUNT n], and returns the limit of each list in the reply.
func parseFull(args [][]byte) (count int64, failure string) {
	options, ok := args[2:], false
	switch {
	case !EqualFold(options[0], "full"), len(options) != 1 && (len(options) != 3 || !EqualFold(options[1], "count")):
		return 0, subcommandSyntax("xinfo", args[0])
	case len(options) == 1:
		return 10, ""
	}
	switch count, ok = ParseInt(options[2]); {
	case !ok:
		return 0, ErrNotInteger
	case count < 0:
		return 10, ""
	case count == 0:
		return math.MaxInt64, ""
	}
	return count, ""
}

func xinfoStream(s stream, args [][]byte, _ *Env) Reply {
	p, info := s.positions(), Reply{Kind: Map}
	blocks := (p.length + blockEntries - 1) / blockEntries
	info.addNamed("length", IntReply(p.length))
	info.addNamed("radix-tree-keys", IntReply(blocks))
	info.addNamed("radix-tree-nodes", IntReply(blocks+1))
	info.addNamed("last-generated-id", p.lastID.reply())
	info.addNamed("max-deleted-entry-id", p.maxDeleted.reply())
	info.addNamed("entries-added", IntReply(p.added))
	info.addNamed("recorded-first-entry-id", p.firstID.reply())
	s.describeProducers(&info)
	if len(args) == 2 {
		info.addNamed("groups", IntReply(s.countNames(groupsPrefix)))
		info.addNamed("first-entry", s.entryAt(0))
		info.addNamed("last-entry", s.entryAt(s.Len(entryTree)-1))
		return info
	}
	count, failure := parseFull(args)
	if failure != "" {
		return ErrorReply(failure)
	}
	entries := Range{Kind: Array, To: s.Len(entryTree), Add: addEntry}
	info.addNamed("entries", entries.Read(s.Collection, 0, int(min(count, p.length)), s.e.tooLong))
	info.addNamed("groups", s.describeNames(s.names(groupsPrefix), func(info *Reply, name []byte, v varints) {
		g := s.decodeGroup(name, v)
		g.describeProgress(info, &p)
		g.describeMembers(info, count)
	}))
	return info
}

func (s stream) entryAt(rank int) Reply {
	if it, ok := s.At(entryTree, rank); ok {
		return entryReply(it)
	}
	return Reply{Kind: Nil}
}

// describeMembers adds the group's consumers, and the first count pending entries of the group and of each.
func (g *consumerGroup) describeMembers(info *Reply, count int64) {
	info.addNamed("pel-count", IntReply(g.s.countIDs(g.pendingPrefix())))
	if released := g.countReleased(); released > 0 { // see describeProducers
		info.addNamed("nacked-count", IntReply(released))
	}
	info.addNamed("pending", g.s.describePending(g.pendingBetween(streamID{}, maxStreamID), count, true))
	info.addNamed("consumers", g.s.describeNames(g.consumers(), func(info *Reply, name []byte, v varints) {
		c := decodeConsumer(name, v)
		info.addNamed("seen-time", IntReply(c.seen))
		info.addNamed("active-time", IntReply(c.active))
		info.addNamed("pel-count", IntReply(g.s.countIDs(g.consumerKey(name))))
		info.addNamed("pending", g.s.describePending(g.ownedBetween(name, streamID{}, maxStreamID), count, false))
	}))
}

func (s stream) describePending(entries iter.Seq[pendingEntry], count int64, withConsumer bool) Reply {
	all := Reply{Kind: Array}
	for p := range entries {
		one := AggregateReply(Array, p.id.reply())
		if withConsumer {
			one.addBulk(p.consumer)
		}
		one.Add(IntReply(p.deliveredAt))
		one.Add(IntReply(p.deliveries))
		if all.Add(one); all.N == count || s.e.tooLong(len(all.Bytes)) {
			break
		}
	}
	return all
}
