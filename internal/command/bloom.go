package command

import (
	"errors"
	"slices"

	"github.com/distributedstorage/ds/internal/kv/bloom"
)

// The commands of Bloom filters. As in Redis, they publish no keyspace events of their own.
var (
	_ = registerOnKey(Command{Name: "bf.reserve", Differs: "a filter has at most 4 GiB."}, bloomReserve)
	_ = registerOnKey(Command{Name: "bf.insert"}, bloomInsert)
	_ = registerOnKey(Command{Name: "bf.add"}, onOneItem(bloomAdd))
	_ = registerOnKey(Command{Name: "bf.madd"}, bloomAdd)
	_ = registerOnKey(Command{Name: "bf.exists"}, onOneItem(bloomExists))
	_ = registerOnKey(Command{Name: "bf.mexists"}, bloomExists)
	_ = registerOnKey(Command{Name: "bf.card"}, bloomCard)
	_ = registerOnKey(Command{Name: "bf.info"}, bloomInfo)
	_ = registerOnKey(Command{Name: "bf.scandump"}, bloomScanDump)
	_ = registerOnKey(Command{Name: "bf.loadchunk"}, bloomLoadChunk)
)

var filterNotFound = errorReply("ERR not found")

// onOneItem wraps a handler that replies with an array, so that it replies with the only element.
func onOneItem(handler func(*Record, [][]byte, *Env) Reply) func(*Record, [][]byte, *Env) Reply {
	return func(r *Record, items [][]byte, e *Env) Reply {
		all := handler(r, items, e)
		if all.Kind != Array {
			return all
		}
		one, _ := NextReply(all.Bytes)
		if one.Kind == Error {
			return errorReply(string(one.Bytes))
		}
		return one.withLookups(all)
	}
}

func booleanReply(b bool) Reply { return Reply{Kind: Bool, N: BoolToInt(b)} }

func bloomReserve(r *Record, args [][]byte, e *Env) Reply {
	request, problem := parseReserve(args, e.defaultFilterPlan())
	f := r.openFilter(e)
	switch {
	case problem != "":
		return errorReply(problem)
	case f == nil:
		return wrongType
	case r.Live:
		return errorReply("ERR item exists")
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
		return errorReply(problem)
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
			return errorReply("ERR could not create filter: " + err.Error())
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
			reply.add(errorReply("ERR " + err.Error()))
			break
		}
		if err != nil {
			reply.add(errorReply("ERR problem inserting into filter: " + err.Error()))
			break
		}
		reply.add(booleanReply(added))
	}
	return reply
}

// newItemsReply returns an empty array with the memory for n booleans.
func newItemsReply(n int, e *Env) Reply {
	e.reserveReply(n * replyHeaderSize)
	return Reply{Kind: Array, Bytes: make([]byte, 0, n*replyHeaderSize)}
}

func hashItem(item []byte, e *Env) bloom.Hash {
	e.chargeBytes(len(item))
	return bloom.HashItem(item)
}

// bloomExists treats a key of another type as an empty filter, as Redis does.
func bloomExists(r *Record, items [][]byte, e *Env) Reply {
	f, reply := r.openFilter(e), newItemsReply(len(items), e)
	for _, item := range items {
		reply.add(booleanReply(f != nil && f.contains(hashItem(item, e))))
	}
	return r.lookedUp(reply)
}

func bloomCard(r *Record, _ [][]byte, e *Env) Reply {
	f := r.openFilter(e)
	if f == nil {
		return wrongType
	}
	return r.lookedUp(intReply(int64(f.Items())))
}

// filterProperty is a field in the reply of BF.INFO.
type filterProperty struct {
	option, name string
	value        Reply
}

func describeFilter(f *bloom.Filter) []filterProperty {
	const filterOverhead, layerOverhead = 32, 64 // bytes of Redis' memory
	growth := intReply(int64(f.Growth))
	if f.Options == bloom.NonScaling {
		growth = Reply{Kind: Nil}
	}
	return []filterProperty{
		{"capacity", "Capacity", intReply(int64(f.Capacity()))},
		{"size", "Size", intReply(int64(f.Bytes()) + filterOverhead + layerOverhead*int64(len(f.Layers)))},
		{"filters", "Number of filters", intReply(int64(len(f.Layers)))},
		{"items", "Number of items inserted", intReply(int64(f.Items()))},
		{"expansion", "Expansion rate", growth},
	}
}

func bloomInfo(r *Record, args [][]byte, e *Env) Reply {
	f := r.openFilter(e)
	switch {
	case len(args) > 1:
		return errorReply(ArityError("bf.info"))
	case f == nil:
		return wrongType
	case !r.Live:
		return r.lookedUp(filterNotFound)
	}
	properties := describeFilter(&f.Filter)
	if len(args) == 1 {
		properties = slices.DeleteFunc(properties, func(p filterProperty) bool { return !EqualFold(args[0], p.option) })
	}
	reply := Reply{Kind: Map}
	for _, p := range properties {
		reply.add(Reply{Kind: Status, Text: p.name})
		reply.add(p.value)
	}
	switch len(properties) {
	case 0:
		reply = errorReply("Invalid information value")
	case 1:
		reply = aggregateReply(Either, aggregateReply(Array, properties[0].value), reply)
	}
	return r.lookedUp(reply)
}
