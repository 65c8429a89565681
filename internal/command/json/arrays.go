package json

import (
	"math"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/command/jsondoc"
)

// The commands on JSON arrays.
var (
	_ = registerJSON(command.Command{Name: "json.arrlen"}, 0, jsonArrLen)
	_ = registerJSON(command.Command{Name: "json.arrindex"}, 3, jsonArrIndex)
	_ = registerJSON(command.Command{Name: "json.arrappend"}, anyNumber, jsonArrAppend)
	_ = registerJSON(command.Command{Name: "json.arrinsert"}, anyNumber, jsonArrInsert)
	_ = registerJSON(command.Command{Name: "json.arrpop", MinArgsForValue: 2}, 1, jsonArrPop)
	_ = registerJSON(command.Command{Name: "json.arrtrim"}, 2, jsonArrTrim)
)

// parseIndexes stores the arguments in the first of the indexes, and reports whether all are integers.
func parseIndexes(args [][]byte, indexes ...*int) bool {
	for i, arg := range args {
		n, ok := command.ParseInt(arg)
		if !ok {
			return false
		}
		*indexes[i] = int(max(math.MinInt32, min(n, math.MaxInt32)))
	}
	return true
}

// clampIndex returns the index of the element that is closest to an index, or 0 if the array is empty.
func clampIndex(index, length int) int { return max(0, min(jsondoc.FromEnd(index, length), length-1)) }

func jsonArrLen(d *document, p jsondoc.Path, _ [][]byte) command.Reply {
	return jsonQuery{kind: jsondoc.Array}.run(d, p, d.countChildren)
}

// jsonArrIndex searches the range [start, stop). A stop of 0 means the end.
func jsonArrIndex(d *document, p jsondoc.Path, args [][]byte) command.Reply {
	wanted, err := parseJSONValue(args[0], d.Meter)
	if err != nil {
		return jsonError(err)
	}
	var start, stop int
	ok := parseIndexes(args[1:], &start, &stop)
	switch {
	case !ok:
		return command.ErrorReply(command.ErrNotInteger)
	case !d.r.Live:
		return d.r.LookedUp(noPath(p.Text, ""))
	}
	return jsonQuery{kind: jsondoc.Array}.run(d, p, func(array jsondoc.Node) command.Reply {
		from, to := 0, math.MaxInt
		if start != 0 || stop != 0 {
			length := d.Len(array)
			from = clampIndex(start, length)
			if stop != 0 {
				to = jsondoc.FromEnd(stop, length)
			}
		}
		i := 0
		for element := range d.Children(array) {
			if i >= to {
				break
			}
			if i >= from && d.Equal(d.Value(element), wanted.text) {
				return command.IntReply(int64(i))
			}
			i++
		}
		return command.IntReply(-1)
	})
}

func jsonArrAppend(d *document, p jsondoc.Path, args [][]byte) command.Reply {
	return d.insertElements("json.arrappend", p, args, func(length int) int { return length })
}

func jsonArrInsert(d *document, p jsondoc.Path, args [][]byte) command.Reply {
	var index int
	ok := parseIndexes(args[:1], &index)
	if !ok {
		return command.ErrorReply(command.ErrNotInteger)
	}
	return d.insertElements("json.arrinsert", p, args[1:], func(length int) int { return jsondoc.FromEnd(index, length) })
}

// insertElements inserts values into each array, at an index that depends on its length.
func (d *document) insertElements(event string, p jsondoc.Path, args [][]byte, indexIn func(length int) int) command.Reply {
	texts, deepest := make([][]byte, len(args)), jsonValue{}
	for i, arg := range args {
		v, err := parseJSONValue(arg, d.Meter)
		if err != nil {
			return jsonError(err)
		}
		texts[i], deepest.depth = v.text, max(deepest.depth, v.depth)
	}
	elements := d.NewList(texts...)
	return jsonUpdate{event, jsondoc.Array}.run(d, p, func(array jsondoc.Node) command.Reply {
		length := d.Len(array)
		switch index := indexIn(length); {
		case index < 0 || index > length:
			return command.ErrorReply("ERR index out of bounds")
		case !deepest.fitsAt(array.Depth + 1):
			return jsonError(jsondoc.ErrDepth)
		case index == length:
			d.InsertLast(array, elements)
		default:
			d.InsertBefore(d.Element(array, index), elements)
		}
		return command.IntReply(int64(length + len(texts)))
	})
}

func jsonArrPop(d *document, p jsondoc.Path, args [][]byte) command.Reply {
	index := -1
	ok := parseIndexes(args, &index)
	if !ok {
		return command.ErrorReply(command.ErrNotInteger)
	}
	return jsonUpdate{"json.arrpop", jsondoc.Array}.run(d, p, func(array jsondoc.Node) command.Reply {
		if !d.HasChildren(array) {
			return command.Reply{Kind: command.Nil}
		}
		element := d.Element(array, clampIndex(index, d.Len(array)))
		d.RemoveElements(array, element, 1)
		return d.copyOf(d.Value(element))
	})
}

// jsonArrTrim keeps the range [start, stop].
func jsonArrTrim(d *document, p jsondoc.Path, args [][]byte) command.Reply {
	var start, stop int
	ok := parseIndexes(args, &start, &stop)
	if !ok {
		return command.ErrorReply(command.ErrNotInteger)
	}
	return jsonUpdate{"json.arrtrim", jsondoc.Array}.run(d, p, func(array jsondoc.Node) command.Reply {
		length := d.Len(array)
		from, to := max(0, jsondoc.FromEnd(start, length)), min(clampIndex(stop, length)+1, length)
		if from >= to {
			from, to = 0, 0
		}
		if from > 0 {
			d.RemoveElements(array, d.Element(array, 0), from)
		}
		if to < length {
			d.RemoveElements(array, d.Element(array, to), length-to)
		}
		return command.IntReply(int64(to - from))
	})
}
