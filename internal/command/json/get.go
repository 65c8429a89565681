package json

import (
	"bytes"
	"slices"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/command/jsondoc"
	"github.com/distributedstorage/ds/internal/kv"
)

// The commands that return JSON values as text.
var (
	_ = command.RegisterOnKey(command.Command{Name: "json.get", MinArgsForValue: 2}, jsonGet)
	_ = command.RegisterOnKeys(command.Command{Name: "json.mget", MinArgsForValue: 2}, jsonMGet)
)

// noPath returns the error for a legacy path without a match.
func noPath(path []byte, suffix string) command.Reply {
	return command.ErrorReply("ERR Path '" + string(path) + "' does not exist" + suffix)
}

// excerpt collects the parts of a reply in two passes. The first measures it, so that its memory is reserved and
// allocated once. The second copies it.
type excerpt struct {
	*jsondoc.Meter
	size  int
	parts [][]byte // of the first pass, until there are more than maxKeptParts
	text  []byte   // nil in the first pass
}

// maxKeptParts is the number of parts up to which a reply needs no second search of the document.
const maxKeptParts = 1 << 10

// The punctuation of an excerpt.
var (
	jsonOpenArray, jsonCloseArray   = []byte("["), []byte("]")
	jsonOpenObject, jsonCloseObject = []byte("{"), []byte("}")
	jsonComma, jsonColon            = []byte(","), []byte(":")
)

func (x *excerpt) add(part []byte) {
	if x.text != nil {
		x.text = x.Append(x.text, part)
		return
	}
	x.size += len(part)
	if len(x.parts) <= maxKeptParts {
		x.parts = append(x.parts, part)
	}
}

// read returns the values of one path of a loaded document as text, or an object with a member for each of several.
func (d *document) read(paths ...jsondoc.Path) command.Reply {
	if len(paths) == 1 && paths[0].Legacy && paths[0].IsRoot() {
		return command.Reply{Kind: command.Bulk, Bytes: d.Text}
	}
	x := excerpt{Meter: d.Meter}
	unmatched := d.addPaths(&x, paths)
	d.Reserve(x.size)
	switch {
	case d.Err() != nil:
		return jsonError(d.Err())
	case unmatched != nil:
		return noPath(unmatched.WithDollar(), "")
	}
	x.text = make([]byte, 0, x.size)
	if len(x.parts) > maxKeptParts {
		d.addPaths(&x, paths)
	} else {
		for _, part := range x.parts {
			x.add(part)
		}
	}
	return d.finish("", command.Reply{Kind: command.Bulk, Bytes: x.text})
}

// addPaths adds the reply of read to an excerpt, or returns a legacy path that has no match. Several paths count as
// legacy paths only if all are.
func (d *document) addPaths(x *excerpt, paths []jsondoc.Path) (unmatched *jsondoc.Path) {
	if len(paths) == 1 {
		return d.addMatches(x, &paths[0], paths[0].Legacy)
	}
	allLegacy := !slices.ContainsFunc(paths, func(p jsondoc.Path) bool { return !p.Legacy })
	seen := map[string]bool{}
	x.add(jsonOpenObject)
	for i := 0; i < len(paths) && unmatched == nil && d.Err() == nil; i++ {
		text := paths[i].Text
		d.Charge(pathLookupCost + len(text))
		if seen[string(text)] {
			continue
		}
		seen[string(text)] = true
		if i > 0 {
			x.add(jsonComma)
		}
		x.add(jsondoc.Quote(text))
		x.add(jsonColon)
		unmatched = d.addMatches(x, &paths[i], allLegacy)
	}
	x.add(jsonCloseObject)
	return unmatched
}

// pathLookupCost is the work of finding a repeated path, in scanned bytes.
const pathLookupCost = 128

// addMatches adds an array of a path's values to an excerpt. If firstOnly is true, it adds the first value instead,
// or returns the path if it has none.
func (d *document) addMatches(x *excerpt, p *jsondoc.Path, firstOnly bool) (unmatched *jsondoc.Path) {
	if firstOnly {
		n, found := d.First(*p)
		if !found {
			return p
		}
		x.add(d.Value(n))
		return nil
	}
	x.add(jsonOpenArray)
	first := true
	for n := range d.Select(*p) {
		if !first {
			x.add(jsonComma)
		}
		x.add(d.Value(n))
		first = false
	}
	x.add(jsonCloseArray)
	return nil
}

// parseJSONGet separates the options of JSON.GET from its paths, among which they may occur.
func parseJSONGet(args [][]byte, m *jsondoc.Meter) (l jsondoc.Layout, paths []jsondoc.Path, err error) {
	for ; len(args) > 0; args = args[1:] {
		var option *[]byte
		switch {
		case command.EqualFold(args[0], "noescape"): // without effect since RedisJSON 2
			continue
		case beginsWithFormatOption(args):
			return l, nil, errFormatOption
		case len(args) == 1:
		case command.EqualFold(args[0], "indent"):
			option = &l.Indent
		case command.EqualFold(args[0], "newline"):
			option = &l.Newline
		case command.EqualFold(args[0], "space"):
			option = &l.Space
		}
		if option != nil {
			args = args[1:]
			*option = args[0]
			continue
		}
		p, err := jsondoc.ParsePath(args[0], m)
		if err != nil {
			return l, nil, err
		}
		paths = append(paths, p)
	}
	if paths == nil {
		paths = []jsondoc.Path{{Legacy: true, Text: legacyRoot}}
	}
	return l, paths, nil
}

func jsonGet(r *command.Record, args [][]byte, e *command.Env) command.Reply {
	d := newDocument(r, newJSONMeter(e), e)
	layout, paths, err := parseJSONGet(args, d.Meter)
	switch {
	case err != nil:
		return jsonError(err)
	case holdsOtherThanJSON(r):
		return wrongType
	case !r.Live:
		return r.LookedUp(command.Reply{Kind: command.Nil})
	}
	loaded := d.load()
	if !loaded {
		return lacksPages
	}
	reply := d.read(paths...)
	if reply.Kind == command.Bulk {
		result := jsondoc.Open(reply.Bytes, d.Meter)
		reply.Bytes = result.Format(layout)
		if reply.Bytes == nil {
			return jsonError(jsondoc.ErrMemory)
		}
	}
	return r.LookedUp(reply)
}

// jsonMGet replies nil for a key that is no document, or that lacks a legacy path.
func jsonMGet(rs []*command.Record, args [][]byte, e *command.Env) command.Reply {
	m := newJSONMeter(e)
	p, err := jsondoc.ParsePath(args[len(args)-1], m)
	if err != nil {
		return jsonError(err)
	}
	reply := command.Reply{Kind: command.Array}
	for _, r := range rs {
		reply = r.LookedUp(reply)
		d, one, held := newDocument(r, m, e), command.Reply{Kind: command.Nil}, m.Held()
		loaded := r.Live && r.Type == kv.TypeJSON && d.load() // after missing pages, the other keys request theirs
		if loaded {
			one = d.read(p)
		}
		if one.Kind != command.Bulk {
			one = command.Reply{Kind: command.Nil}
		}
		m.Release(m.Held() - held)
		d.addElement(&reply, one)
		if d.Err() != nil {
			return jsonError(d.Err())
		}
	}
	return reply
}

// addElement appends an element to an aggregate reply, and accounts for it. It adds nothing without the memory.
func (d *document) addElement(to *command.Reply, element command.Reply) {
	size := command.ReplyHeaderSize + len(element.Text) + len(element.Bytes)
	d.Charge(size)
	granted := d.Reserve(size)
	if granted {
		to.Bytes = jsondoc.Grow(to.Bytes, size)
		to.Add(element)
	}
}

// copyOf returns a Bulk reply that does not keep the rest of the document in memory.
func (d *document) copyOf(b []byte) command.Reply {
	d.Reserve(len(b))
	d.Charge(len(b))
	return command.Reply{Kind: command.Bulk, Bytes: bytes.Clone(b)}
}
