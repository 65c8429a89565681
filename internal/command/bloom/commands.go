package bloom

import (
	"errors"
	"slices"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/kv/bloom"
)

// The commands of Bloom filters. As in Redis, they publish no keyspace events of their own.
var (
	_ = command.RegisterOnKey(command.Command{Name: "bf.reserve", Differs: "a filter has at most 4 GiB."}, bloomReserve)
	_ = command.RegisterOnKey(command.Command{Name: "bf.insert"}, bloomInsert)
	_ = command.RegisterOnKey(command.Command{Name: "bf.add"}, onOneItem(bloomAdd))
	_ = command.RegisterOnKey(command.Command{Name: "bf.madd"}, bloomAdd)
	_ = command.RegisterOnKey(command.Command{Name: "bf.exists"}, onOneItem(bloomExists))
	_ = command.RegisterOnKey(command.Command{Name: "bf.mexists"}, bloomExists)
	_ = command.RegisterOnKey(command.Command{Name: "bf.card"}, bloomCard)
	_ = command.RegisterOnKey(command.Command{Name: "bf.info"}, bloomInfo)
	_ = command.RegisterOnKey(command.Command{Name: "bf.scandump"}, bloomScanDump)
	_ = command.RegisterOnKey(command.Command{Name: "bf.loadchunk"}, bloomLoadChunk)
)

var (
	filterNotFound = command.ErrorReply("ERR not found")
	wrongType      = command.ErrorReply(command.ErrWrongType)
)

// onOneItem wraps a handler that replies with an array, so that it replies with the only element.
func onOneItem(handler func(*command.Record, [][]byte, *command.Env) command.Reply) func(*command.Record, [][]byte, *command.Env) command.Reply {
	return func(r *command.Record, items [][]byte, e *command.Env) command.Reply {
		all := handler(r, items, e)
		if all.Kind != command.Array {
			return all
		}
		one, _ := command.NextReply(all.Bytes)
		if one.Kind == command.Error {
			return command.ErrorReply(string(one.Bytes))
		}
		one.Hits, one.Misses = all.Hits, all.Misses
		return one
	}
}

func booleanReply(b bool) command.Reply {
	return command.Reply{Kind: command.Bool, N: command.BoolToInt(b)}
}

func bloomReserve(r *command.Record, args [][]byte, e *command.Env) command.Reply {
	request, problem := parseReserve(args, defaultFilterPlan(e))
	f := openFilter(r, e)
	switch {
	case problem != "":
		return command.ErrorReply(problem)
	case f == nil:
		return wrongType
	case r.Live:
		return command.ErrorReply("ERR item exists")
	}
	reply := addToFilter(r, request, e)
	if reply.Kind == command.Error {
		return reply
	}
	return command.Reply{Kind: command.OK}
}

func bloomInsert(r *command.Record, args [][]byte, e *command.Env) command.Reply {
	request, problem := parseInsert(args, defaultFilterPlan(e))
	if problem != "" {
		return command.ErrorReply(problem)
	}
	return addToFilter(r, request, e)
}

func bloomAdd(r *command.Record, items [][]byte, e *command.Env) command.Reply {
	return addToFilter(r, filterRequest{plan: defaultFilterPlan(e), items: items}, e)
}

// addToFilter creates the filter if necessary, and adds the items.
func addToFilter(r *command.Record, request filterRequest, e *command.Env) command.Reply {
	f := openFilter(r, e)
	switch {
	case f == nil:
		return wrongType
	case r.Live && !f.hasLayers(), !r.Live && request.mustExist:
		return filterNotFound
	case !r.Live:
		empty, err := bloom.New(request.plan)
		if err != nil {
			return command.ErrorReply("ERR could not create filter: " + err.Error())
		}
		f.create(empty)
	}
	firstChanged, before := len(f.Layers)-1, f.Items()
	reply := addItems(f, request.items, e)
	if f.Items() != before && !e.Trees.Lacks() {
		f.storeLayers(firstChanged)
	}
	saveFilter(r, f)
	return reply
}

// addItems replies for each item whether it is new. The array ends with an error at an item that has no room.
func addItems(f *filter, items [][]byte, e *command.Env) command.Reply {
	reply := newItemsReply(len(items), e)
	for _, item := range items {
		added, err := f.add(hashItem(item, e))
		if errors.Is(err, bloom.ErrFull) {
			reply.Add(command.ErrorReply("ERR " + err.Error()))
			break
		}
		if err != nil {
			reply.Add(command.ErrorReply("ERR problem inserting into filter: " + err.Error()))
			break
		}
		reply.Add(booleanReply(added))
	}
	return reply
}

// newItemsReply returns an empty array with the memory for n booleans.
func newItemsReply(n int, e *command.Env) command.Reply {
	e.ReserveReply(n * command.ReplyHeaderSize)
	return command.Reply{Kind: command.Array, Bytes: make([]byte, 0, n*command.ReplyHeaderSize)}
}

func hashItem(item []byte, e *command.Env) bloom.Hash {
	e.ChargeBytes(len(item))
	return bloom.HashItem(item)
}

// bloomExists treats a key of another type as an empty filter, as Redis does.
func bloomExists(r *command.Record, items [][]byte, e *command.Env) command.Reply {
	f, reply := openFilter(r, e), newItemsReply(len(items), e)
	for _, item := range items {
		reply.Add(booleanReply(f != nil && f.contains(hashItem(item, e))))
	}
	return r.LookedUp(reply)
}

func bloomCard(r *command.Record, _ [][]byte, e *command.Env) command.Reply {
	f := openFilter(r, e)
	if f == nil {
		return wrongType
	}
	return r.LookedUp(command.IntReply(int64(f.Items())))
}

// filterProperty is a field in the reply of BF.INFO.
type filterProperty struct {
	option, name string
	value        command.Reply
}

func describeFilter(f *bloom.Filter) []filterProperty {
	const filterOverhead, layerOverhead = 32, 64 // bytes of Redis' memory
	growth := command.IntReply(int64(f.Growth))
	if f.Options == bloom.NonScaling {
		growth = command.Reply{Kind: command.Nil}
	}
	return []filterProperty{
		{"capacity", "Capacity", command.IntReply(int64(f.Capacity()))},
		{"size", "Size", command.IntReply(int64(f.Bytes()) + filterOverhead + layerOverhead*int64(len(f.Layers)))},
		{"filters", "Number of filters", command.IntReply(int64(len(f.Layers)))},
		{"items", "Number of items inserted", command.IntReply(int64(f.Items()))},
		{"expansion", "Expansion rate", growth},
	}
}

func bloomInfo(r *command.Record, args [][]byte, e *command.Env) command.Reply {
	f := openFilter(r, e)
	switch {
	case len(args) > 1:
		return command.ErrorReply(command.ArityError("bf.info"))
	case f == nil:
		return wrongType
	case !r.Live:
		return r.LookedUp(filterNotFound)
	}
	properties := describeFilter(&f.Filter)
	if len(args) == 1 {
		properties = slices.DeleteFunc(properties, func(p filterProperty) bool { return !command.EqualFold(args[0], p.option) })
	}
	reply := command.Reply{Kind: command.Map}
	for _, p := range properties {
		reply.Add(command.Reply{Kind: command.Status, Text: p.name})
		reply.Add(p.value)
	}
	switch len(properties) {
	case 0:
		reply = command.ErrorReply("Invalid information value")
	case 1:
		reply = command.AggregateReply(command.Either, command.AggregateReply(command.Array, properties[0].value), reply)
	}
	return r.LookedUp(reply)
}
