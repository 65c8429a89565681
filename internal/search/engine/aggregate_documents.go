package engine

import (
	"bytes"
	"strconv"
	"strings"
	"unsafe"

	"github.com/distributedstorage/ds/internal/command/jsondoc"
)

// documentLoad fills a property from a document.
type documentLoad struct {
	output
	property *property
}

// startWaiting returns the stage that turns records into the pending hits. Their query renders the plan's loads, and
// all matches of a JSON path, so that a value keeps its type.
func (run *Run) startWaiting() stage {
	q := &Query{definition: run.query.definition, allHashFields: run.plan.allHashFields, multiValued: true}
	for _, load := range run.plan.loads {
		q.outputs = append(q.outputs, load.output)
	}
	run.Pending = &Result{query: q}
	return stage{
		add: func(r *record) {
			h := Hit{Row: run.index.describeRow(r.row)}
			run.Pending.Hits = append(run.Pending.Hits, h)
			run.waiting = append(run.waiting, r)
			run.hold(int(unsafe.Sizeof(h)) + h.Memory() + r.memory())
		},
		flush: func() { run.Pending.Neighbors = run.neighbors },
	}
}

// Resume runs the remaining steps. takeContent returns the result of a Renderer for a pending hit. stop and reserve
// replace those of the options, and reserve is told only the memory that the run needs from now on.
func (run *Run) Resume(takeContent func(hit int) []byte, stop func() error, reserve func(bytes int64) error) error {
	run.budget = budget{stop: stop, reserve: reserve}
	first := run.startSteps(run.plan.afterReading, run.startReply())
	for i, r := range run.waiting {
		content := takeContent(i)
		if !run.spend(rowCost*len(run.plan.afterReading)+len(content)) || !run.checkScratch(len(content)) {
			break
		}
		run.waiting[i] = nil
		run.fillRecord(r, content)
		first.add(r)
	}
	first.flush()
	return run.err
}

func (run *Run) fillRecord(r *record, content []byte) {
	_, rest, _ := bytes.Cut(content, []byte("\n")) // the header of the map
	for len(rest) > 0 {
		var name, text []byte
		name, rest = cutBulk(rest)
		text, rest = cutBulk(rest)
		switch loaded := run.plan.findLoad(string(name)); {
		case loaded == nil:
			r.others = append(r.others, string(name), string(text))
		case run.query.definition.json:
			if loaded.shownSlot != loaded.slot {
				r.values[loaded.shownSlot] = string(text)
			}
			r.values[loaded.slot] = decodeFirstMatch(text)
		default:
			r.values[loaded.slot] = string(text)
		}
	}
}

// findLoad is the inverse of nameLoad. It returns nil for a hash's own field.
func (p *plan) findLoad(name string) *property {
	digits, isLoad := strings.CutPrefix(name, loadPrefix)
	if !isLoad {
		return nil
	}
	if position, ok := parseCount(digits); ok && position < len(p.loads) && p.loads[position].name == name {
		return p.loads[position].property
	}
	return nil
}

// cutBulk splits off the bulk string with which b begins.
func cutBulk(b []byte) (text, rest []byte) {
	const lineEnd = "\r\n"
	header, rest, _ := bytes.Cut(b, []byte(lineEnd))
	length, _ := strconv.Atoi(string(header[1:]))
	return rest[:length], rest[length+len(lineEnd):]
}

// decodeFirstMatch returns the first element of a JSON array. An array or an object stays JSON text.
func decodeFirstMatch(array []byte) value {
	doc := jsondoc.Open(array, new(jsondoc.Meter))
	n, _ := doc.First(firstElement)
	switch doc.Kind(n) {
	case jsondoc.Null:
		return nil
	case jsondoc.Number, jsondoc.Boolean:
		number, _ := parseNumber(string(plainValue(&doc, n)))
		return number
	}
	return string(plainValue(&doc, n))
}

var firstElement, _ = jsondoc.ParsePath([]byte("$[0]"), new(jsondoc.Meter))
