package json

import (
	"errors"
	"math"
	"math/big"
	"strconv"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/command/jsondoc"
)

// The JSON commands that reply once for each match of their path, other than those for arrays.
var (
	_ = registerJSON(command.Command{Name: "json.type"}, 0, jsonType)
	_ = registerJSON(command.Command{Name: "json.resp", MinArgsForValue: 2}, 0, jsonResp)
	_ = registerJSON(command.Command{Name: "json.strlen"}, 0, jsonStrLen)
	_ = registerJSON(command.Command{Name: "json.objlen"}, 0, jsonObjLen)
	_ = registerJSON(command.Command{Name: "json.objkeys", MinArgsForValue: 2}, 0, jsonObjKeys)
	_ = registerJSON(command.Command{Name: "json.toggle"}, 0, jsonToggle)
	_ = registerJSON(command.Command{Name: "json.numincrby"}, 1, jsonAddition.run)
	_ = registerJSON(command.Command{Name: "json.nummultby"}, 1, jsonMultiplication.run)
	_ = command.RegisterOnKey(command.Command{Name: "json.strappend"}, jsonStrAppend)
	_ = command.RegisterOnKey(command.Command{Name: "json.debug|memory", Differs: "returns the length of the compact text."}, jsonDebugMemory)
)

// jsonQuery describes a command that reads each match of a path.
type jsonQuery struct {
	kind         jsondoc.Kind // of the values to which it applies; 0 for all
	nilIfNoMatch bool         // for a legacy path, instead of an error
}

// run replies with an array of the answers, which has nil for each value of another kind. For a legacy path it
// replies with the answer for the first match.
func (q jsonQuery) run(d *document, p jsondoc.Path, answer func(jsondoc.Node) command.Reply) command.Reply {
	switch {
	case !d.r.Live && (p.Legacy || q.kind == 0):
		return d.r.LookedUp(command.Reply{Kind: command.Nil})
	case !d.r.Live:
		return d.r.LookedUp(noDocument)
	}
	loaded := d.load()
	if !loaded {
		return lacksPages
	}
	if p.Legacy {
		return d.r.LookedUp(d.finish("", q.answerFirst(d, p, answer)))
	}
	all := command.Reply{Kind: command.Array}
	for n := range d.Select(p) {
		one := command.Reply{Kind: command.Nil}
		if q.accepts(d.Kind(n)) {
			held := d.Held()
			one = answer(n)
			d.Release(d.Held() - held)
		}
		d.addElement(&all, one)
	}
	return d.r.LookedUp(d.finish("", all))
}

func (q jsonQuery) accepts(k jsondoc.Kind) bool { return q.kind == 0 || q.kind == k }

func (q jsonQuery) answerFirst(d *document, p jsondoc.Path, answer func(jsondoc.Node) command.Reply) command.Reply {
	n, found := d.First(p)
	switch {
	case !found && q.nilIfNoMatch:
		return command.Reply{Kind: command.Nil}
	case !found:
		return noPath(p.Text, "")
	case !q.accepts(d.Kind(n)):
		return command.ErrorReply("WRONGTYPE wrong type of path value - expected " + q.kind.String() + " but found " + d.typeName(n))
	}
	return answer(n)
}

// jsonUpdate describes a command that edits each match of a path.
type jsonUpdate struct {
	event string
	kind  jsondoc.Kind // of the values to which it applies
}

// noMatchSuffixes complete the error for a legacy path that has no match of a kind. They are worded as in Redis.
var noMatchSuffixes = map[jsondoc.Kind]string{
	jsondoc.Array: " or not an array", jsondoc.Object: " or not an object", jsondoc.String: " or not a string",
	jsondoc.Boolean: " or not a bool", jsondoc.Number: " or does not contains a number",
}

// run makes the edits and writes the document. It replies as collect does, or for a legacy path with the last
// result.
func (u jsonUpdate) run(d *document, p jsondoc.Path, edit func(jsondoc.Node) command.Reply) command.Reply {
	all, last := u.collect(d, p, edit)
	if p.Legacy || last.Kind == command.Error {
		return d.finish(u.event, last)
	}
	return d.finish(u.event, all)
}

// collect calls edit for each match of the right kind. all is an array of the results, with nil for the other
// matches. last is the last result, or an error that ends the command.
func (u jsonUpdate) collect(d *document, p jsondoc.Path, edit func(jsondoc.Node) command.Reply) (all, last command.Reply) {
	if !d.r.Live {
		return all, noDocument
	}
	loaded := d.load()
	if !loaded {
		return all, lacksPages
	}
	all = command.Reply{Kind: command.Array}
	if p.Legacy {
		last = noPath(p.Text, noMatchSuffixes[u.kind])
	}
	for n := range d.Select(p) {
		if d.Kind(n) != u.kind {
			d.addElement(&all, command.Reply{Kind: command.Nil})
			continue
		}
		last = edit(n)
		if last.Kind == command.Error {
			break
		}
		d.addElement(&all, last)
	}
	return all, last
}

// typeName returns the name that JSON.TYPE gives a value.
func (d *document) typeName(n jsondoc.Node) string {
	if d.Kind(n) == jsondoc.Number {
		_, _, isInteger := d.ParseNumber(d.Value(n))
		if isInteger {
			return "integer"
		}
	}
	return d.Kind(n).String()
}

// either returns a reply that depends on the protocol.
func (d *document) either(resp2, resp3 command.Reply) command.Reply {
	reply := command.Reply{Kind: command.Either, Hits: resp2.Hits, Misses: resp2.Misses}
	d.addElement(&reply, resp2)
	d.addElement(&reply, resp3)
	return reply
}

func jsonType(d *document, p jsondoc.Path, _ [][]byte) command.Reply {
	reply := jsonQuery{nilIfNoMatch: true}.run(d, p, func(n jsondoc.Node) command.Reply { return command.BulkReply(d.typeName(n)) })
	if reply.Kind == command.Error {
		return reply
	}
	nested := command.Reply{Kind: command.Array}
	d.addElement(&nested, reply)
	return d.finish("", d.either(reply, nested))
}

func jsonResp(d *document, p jsondoc.Path, _ [][]byte) command.Reply {
	return jsonQuery{}.run(d, p, func(n jsondoc.Node) command.Reply {
		reply, _ := command.NextReply(d.appendAsReply(nil, n))
		return reply
	})
}

// appendAsReply appends the encoded reply of JSON.RESP for a value. A container is an array that begins with its
// opening bracket.
func (d *document) appendAsReply(b []byte, n jsondoc.Node) []byte {
	appendOne := func(r command.Reply) {
		d.Charge(2*command.ReplyHeaderSize + len(r.Bytes))
		d.Reserve(command.ReplyHeaderSize + len(r.Bytes))
		b = r.Append(jsondoc.Grow(b, command.ReplyHeaderSize+len(r.Bytes)))
	}
	switch kind := d.Kind(n); kind {
	case jsondoc.String:
		appendOne(command.Reply{Kind: command.Bulk, Bytes: d.Unquote(d.Value(n))})
	case jsondoc.Boolean:
		appendOne(command.Reply{Kind: command.Status, Bytes: d.Value(n)})
	case jsondoc.Number:
		appendOne(d.numberReply(d.Value(n)))
	case jsondoc.Null:
		appendOne(command.Reply{Kind: command.Nil})
	default:
		header, count := len(b), 1
		appendOne(command.Reply{Kind: command.Array})
		appendOne(command.Reply{Kind: command.Status, Bytes: d.Text[n.At : n.At+1]})
		for child := range d.Children(n) {
			if d.Err() != nil {
				break
			}
			if kind == jsondoc.Object {
				appendOne(command.Reply{Kind: command.Bulk, Bytes: d.Unquote(d.Name(child))})
				count++
			}
			b = d.appendAsReply(b, child)
			count++
		}
		command.CompleteHeader(b[header:], count)
	}
	return b
}

// numberReply returns a canonical number as an Int or a Double.
func (d *document) numberReply(text []byte) command.Reply {
	f, i, isInteger := d.ParseNumber(text)
	if isInteger {
		return command.IntReply(i)
	}
	return command.ScoreReply(f)
}

func jsonDebugMemory(r *command.Record, args [][]byte, e *command.Env) command.Reply {
	switch afterKey := args[1:]; len(afterKey) {
	case 0:
		return jsonHandler(measureValues).run(r, legacyRoot, nil, e)
	case 1:
		return jsonHandler(measureValues).run(r, afterKey[0], nil, e)
	}
	return command.ErrorReply(command.ArityError("json.debug|memory"))
}

func measureValues(d *document, p jsondoc.Path, _ [][]byte) command.Reply {
	switch {
	case !d.r.Live && p.Legacy:
		return command.IntReply(0)
	case !d.r.Live:
		return command.Reply{Kind: command.Array}
	}
	return jsonQuery{}.run(d, p, func(n jsondoc.Node) command.Reply { return command.IntReply(int64(len(d.Value(n)))) })
}

func (d *document) countChildren(n jsondoc.Node) command.Reply {
	return command.IntReply(int64(d.Len(n)))
}

func jsonObjLen(d *document, p jsondoc.Path, _ [][]byte) command.Reply {
	if !d.r.Live && !p.Legacy {
		return d.r.LookedUp(noPath(p.Text, noMatchSuffixes[jsondoc.Object]))
	}
	return jsonQuery{kind: jsondoc.Object, nilIfNoMatch: true}.run(d, p, d.countChildren)
}

func jsonObjKeys(d *document, p jsondoc.Path, _ [][]byte) command.Reply {
	return jsonQuery{kind: jsondoc.Object, nilIfNoMatch: true}.run(d, p, func(n jsondoc.Node) command.Reply {
		names := command.Reply{Kind: command.Array}
		for member := range d.Children(n) {
			d.addElement(&names, command.Reply{Kind: command.Bulk, Bytes: d.Unquote(d.Name(member))})
		}
		return names
	})
}

// stringLength returns the number of bytes that a string has in UTF-8.
func (d *document) stringLength(n jsondoc.Node) int64 { return int64(len(d.Unquote(d.Value(n)))) }

func jsonStrLen(d *document, p jsondoc.Path, _ [][]byte) command.Reply {
	return jsonQuery{kind: jsondoc.String}.run(d, p, func(n jsondoc.Node) command.Reply { return command.IntReply(d.stringLength(n)) })
}

// jsonStrAppend has its optional path in front of a required argument.
func jsonStrAppend(r *command.Record, args [][]byte, e *command.Env) command.Reply {
	switch len(args) {
	case 1:
		return jsonHandler(appendToStrings).run(r, legacyRoot, args, e)
	case 2:
		return jsonHandler(appendToStrings).run(r, args[0], args[1:], e)
	}
	return command.ErrorReply(command.ArityError("json.strappend"))
}

func appendToStrings(d *document, p jsondoc.Path, args [][]byte) command.Reply {
	suffix, err := parseJSONValue(args[0], d.Meter)
	if err != nil {
		return jsonError(err)
	}
	if jsondoc.KindOf(suffix.text) != jsondoc.String {
		return command.ErrorReply("WRONGTYPE wrong type of path value - expected string but found " + jsondoc.KindOf(suffix.text).String())
	}
	added := int64(len(d.Unquote(suffix.text)))
	return jsonUpdate{"json.strappend", jsondoc.String}.run(d, p, func(n jsondoc.Node) command.Reply {
		d.ExtendString(n, suffix.text)
		return command.IntReply(d.stringLength(n) + added)
	})
}

var jsonTrue, jsonFalse, jsonNull = []byte("true"), []byte("false"), []byte("null")

func jsonToggle(d *document, p jsondoc.Path, _ [][]byte) command.Reply {
	return jsonUpdate{"json.toggle", jsondoc.Boolean}.run(d, p, func(n jsondoc.Node) command.Reply {
		value, text := true, jsonTrue
		if d.Text[n.At] == 't' {
			value, text = false, jsonFalse
		}
		d.Replace(n, text)
		if p.Legacy {
			return command.Reply{Kind: command.Bulk, Bytes: text}
		}
		return command.IntReply(command.BoolToInt(value))
	})
}

// jsonArithmetic is an operation on numbers. It is exact if both are integers.
type jsonArithmetic struct {
	event      string
	onIntegers func(result, a, b *big.Int) *big.Int
	onFloats   func(a, b float64) float64
}

var (
	jsonAddition       = jsonArithmetic{"json.numincrby", (*big.Int).Add, func(a, b float64) float64 { return a + b }}
	jsonMultiplication = jsonArithmetic{"json.nummultby", (*big.Int).Mul, func(a, b float64) float64 { return a * b }}

	errNumericOverflow = errors.New("numeric overflow")
	errNotANumber      = errors.New("result is not a number")
)

// arithmeticCost is the work of one operation, in scanned bytes.
const arithmeticCost = 256

// compute returns the canonical result for two canonical numbers.
func (op jsonArithmetic) compute(m *jsondoc.Meter, a, b []byte) ([]byte, error) {
	m.Charge(arithmeticCost)
	x, i, xIsInteger := m.ParseNumber(a)
	y, j, yIsInteger := m.ParseNumber(b)
	if xIsInteger && yIsInteger {
		result := op.onIntegers(new(big.Int), big.NewInt(i), big.NewInt(j))
		if !result.IsInt64() {
			return nil, errNumericOverflow
		}
		return strconv.AppendInt(nil, result.Int64(), 10), nil
	}
	result := op.onFloats(x, y)
	if math.IsInf(result, 0) {
		return nil, errNotANumber
	}
	return jsondoc.AppendFloat(nil, result), nil
}

// run replies with the results as JSON text in RESP2, and as an array of numbers in RESP3.
func (op jsonArithmetic) run(d *document, p jsondoc.Path, args [][]byte) command.Reply {
	operand, err := parseJSONValue(args[0], d.Meter)
	if err != nil {
		return jsonError(err)
	}
	if jsondoc.KindOf(operand.text) != jsondoc.Number {
		return command.ErrorReply("ERR bad input number")
	}
	results, last := jsonUpdate{op.event, jsondoc.Number}.collect(d, p, func(n jsondoc.Node) command.Reply {
		result, err := op.compute(d.Meter, d.Value(n), operand.text)
		if err != nil {
			return jsonError(err)
		}
		d.Reserve(cap(result))
		d.Replace(n, result)
		return command.Reply{Kind: command.Bulk, Bytes: result}
	})
	if last.Kind == command.Error {
		return d.finish(op.event, last)
	}
	d.Reserve(len(results.Bytes))
	text, numbers := []byte("["), command.Reply{Kind: command.Array}
	for rest := results.Bytes; len(rest) > 0; {
		var one command.Reply
		one, rest = command.NextReply(rest)
		if len(text) > 1 {
			text = append(text, ',')
		}
		if one.Kind == command.Nil {
			text = append(text, jsonNull...)
		} else {
			text = append(text, one.Bytes...)
			one = d.numberReply(one.Bytes)
		}
		d.addElement(&numbers, one)
	}
	if !p.Legacy {
		last = command.Reply{Kind: command.Bulk, Bytes: append(text, ']')}
	}
	return d.finish(op.event, d.either(last, numbers))
}
