package command

import (
	"errors"
	"slices"

	"github.com/distributedstorage/ds/internal/kv/bloom"
)

// The commands of Bloom filters. As in Redis, they publish no keyspace events of their own.
var (
	_ = RegisterOnKey(Command{Name: "bf.reserve", Differs: "a filter has at most 4 GiB."}, bloomReserve)
	_ = RegisterOnKey(Command{Name: "bf.insert"}, bloomInsert)
	_ = RegisterOnKey(Command{Name: "bf.add"}, onOneItem(bloomAdd))
	_ = RegisterOnKey(Command{Name: "bf.madd"}, bloomAdd)
	_ = RegisterOnKey(Command{Name: "bf.exists"}, onOneItem(bloomExists))
	_ = RegisterOnKey(Command{Name: "bf.mexists"}, bloomExists)
	_ = RegisterOnKey(Command{Name: "bf.card"}, bloomCard)
	_ = RegisterOnKey(Command{Name: "bf.info"}, bloomInfo)
	_ = RegisterOnKey(Command{Name: "bf.scandump"}, bloomScanDump)
	_ = RegisterOnKey(Command{Name: "bf.loadchunk"}, bloomLoadChunk)
)

var filterNotFound = ErrorReply("ERR not found")

// onOneItem wraps a handler that replies with an array, so that it replies with the only element.
func onOneItem(handler func(*Record, [][]byte, *Env) Reply) func(*Record, [][]byte, *Env) Reply {
	return func(r *Record, items [][]byte, e *Env) Reply {
		all := handler(r, items, e)
		if all.Kind != Array {
			return all
		}
		one, _ := NextReply(all.Bytes)
		if one.Kind == Error {
			return ErrorReply(string(one.Bytes))
		}
		one.Hits, one.Misses = all.Hits, all.Misses
		return one
	}
}

func booleanReply(b bool) Reply { return Reply{Kind: Bool, N: BoolToInt(b)} }

func bloomReserve(r *Record, args [][]byte, e *Env) Reply {
	request, problem := parseReserve(args, e.defaultFilterPlan())
	f := r.openFilter(e)
	switch {
	case problem != "":
		return ErrorReply(problem)
	case f == nil:
		return wrongType
	case r.Live:
		return ErrorReply("ERR item exists")
	}
	reply := r.addToFilter(request, e)
	if reply.Kind == Error {
		return reply
	}
	return Reply{Kind: OK}
}

func bloomInsert(r *Record, args [][]byte, e *Env) Reply {
	request, problem := parseInsert(args, e.defaultFilterPlan())
	if problem != "" {
		return ErrorReply(problem)
	}
	return r.addToFilter(request, e)
}

func bloomAdd(r *Record, items [][]byte, e *Env) Reply {
	return r.addToFilter(filterRequest{plan: e.defaultFilterPlan(), items: items}, e)
}

// addToFilter creates the filter if necessary, and adds the items.
func (r *Record) addToFilter(request filterRequest, e *Env) Reply {
	f := r.openFilter(e)
	switch {
	case f == nil:
		return wrongType
	case r.Live && !f.hasLayers(), !r.Live && request.mustExist:
		return filterNotFound
	case !r.Live:
		empty, err := bloom.New(request.plan)
		if err != nil {
			return ErrorReply("ERR could not create filter: " + err.Error())
		}
		f.create(empty)
	}
	firstChanged, before := len(f.Layers)-1, f.Items()
	reply := addItems(f, request.items, e)
	if f.Items() != before && !e.Trees.Lacks() {
		f.storeLayers(firstChanged)
	}
	r.saveFilter(f)
	return reply
}

// addItems replies for each item whether it is new. The array ends with an error at an item that has no room.
func addItems(f *filter, items [][]byte, e *Env) Reply {
	reply := newItemsReply(len(items), e)
	for _, item := range items {
		added, err := f.add(hashItem(item, e))
		if errors.Is(err, bloom.ErrFull) {
			reply.Add(ErrorReply("ERR " + err.Error()))
			break
		}
		if err != nil {
			reply.Add(ErrorReply("ERR problem inserting into filter: " + err.Error()))
			break
		}
		reply.Add(booleanReply(added))
	}
	return reply
}

// newItemsReply returns an empty array with the memory for n booleans.
func newItemsReply(n int, e *Env) Reply {
	e.ReserveReply(n * ReplyHeaderSize)
	return Reply{Kind: Array, Bytes: make([]byte, 0, n*ReplyHeaderSize)}
}

func hashItem(item []byte, e *Env) bloom.Hash {
	e.ChargeBytes(len(item))
	return bloom.HashItem(item)
}

// bloomExists treats a key of another type as an empty filter, as Redis does.
func bloomExists(r *Record, items [][]byte, e *Env) Reply {
	f, reply := r.openFilter(e), newItemsReply(len(items), e)
	for _, item := range items {
		reply.Add(booleanReply(f != nil && f.contains(hashItem(item, e))))
	}
	return r.LookedUp(reply)
}

func bloomCard(r *Record, _ [][]byte, e *Env) Reply {
	f := r.openFilter(e)
	if f == nil {
		return wrongType
	}
	return r.LookedUp(IntReply(int64(f.Items())))
}

// filterProperty is a field in the reply of BF.INFO.
type filterProperty struct {
	option, name string
	value        Reply
}

func describeFilter(f *bloom.Filter) []filterProperty {
	const filterOverhead, layerOverhead = 32, 64 // bytes of Redis' memory
	growth := IntReply(int64(f.Growth))
	if f.Options == bloom.NonScaling {
		growth = Reply{Kind: Nil}
	}
	return []filterProperty{
		{"capacity", "Capacity", IntReply(int64(f.Capacity()))},
		{"size", "Size", IntReply(int64(f.Bytes()) + filterOverhead + layerOverhead*int64(len(f.Layers)))},
		{"filters", "Number of filters", IntReply(int64(len(f.Layers)))},
		{"items", "Number of items inserted", IntReply(int64(f.Items()))},
		{"expansion", "Expansion rate", growth},
	}
}

func bloomInfo(r *Record, args [][]byte, e *Env) Reply {
	f := r.openFilter(e)
	switch {
	case len(args) > 1:
		return ErrorReply(ArityError("bf.info"))
	case f == nil:
		return wrongType
	case !r.Live:
		return r.LookedUp(filterNotFound)
	}
	properties := describeFilter(&f.Filter)
	if len(args) == 1 {
		properties = slices.DeleteFunc(properties, func(p filterProperty) bool { return !EqualFold(args[0], p.option) })
	}
	reply := Reply{Kind: Map}
	for _, p := range properties {
		reply.Add(Reply{Kind: Status, Text: p.name})
		reply.Add(p.value)
	}
	switch len(properties) {
	case 0:
		reply = ErrorReply("Invalid information value")
	case 1:
		reply = AggregateReply(Either, AggregateReply(Array, properties[0].value), reply)
	}
	return r.LookedUp(reply)
}
