package search

import (
	"bytes"
	"encoding/binary"
	"errors"
	"slices"
	"time"

	"github.com/distributedstorage/ds/internal/search/engine"
	"github.com/distributedstorage/ds/internal/transport/indexerlink"
)

var errAggregationTooLarge = errors.New("ERR this aggregation is too large for --search-memory: " +
	"use a narrower query, a smaller LIMIT, or fewer groups and properties")

// aggregation is a request of FT.AGGREGATE. Its rows go to the request's output.
type aggregation struct {
	*request
	name      string
	args      []string
	readsJSON bool        // see engine.ErrNeedsDocuments
	previous  *resultPage // of the last attempt that read documents, or nil

	// These belong to the current attempt.
	parsed *engine.Aggregation
	run    *engine.Run
	text   string // of the index's definition
	rows   int
}

// aggregate answers FT.AGGREGATE. It makes its attempts as search does.
func (r *request) aggregate(user, name string, args []string) ([]byte, error) {
	defer r.addDemand(name)()
	a := &aggregation{request: r, name: name, args: args}
	for began := time.Now(); time.Since(began) < maxWait; {
		switch err := a.attempt(); {
		case err == nil && a.parsed.Cursor != nil:
			return a.openCursor(user)
		case err == nil:
			return a.frameRows(), nil
		case errors.Is(err, errCrowded):
			if err := r.awaitTurn(); err != nil {
				return nil, err
			}
		case errors.Is(err, errOutdated):
			r.readNeighbors(a.previous)
		case errors.Is(err, engine.ErrNeedsDocuments):
			a.readsJSON = true
			a.previous = nil // its contents lack those fields
		case errors.Is(err, errReplyTooLarge):
			return nil, errAggregationTooLarge
		default:
			return nil, err
		}
	}
	return nil, errOverloaded
}

func (a *aggregation) attempt() error {
	held := a.memory.bytes // by the previous attempt
	p, err := a.runOnRows(held)
	if err != nil {
		a.clearOutput()
		_ = a.memory.resize(held) // frees what the evaluation has reserved
		return err
	}
	if p == nil {
		return nil
	}
	a.previous = p
	if err := a.loadDocuments(p); err != nil {
		return err
	}
	return a.runOnDocuments(p)
}

func (r *request) clearOutput() {
	r.unstow(&r.output.full)
	r.output.rest = nil
}

// runOnRows runs the steps that need no document, at a new cut. It returns the hits that must be read, or nil.
func (a *aggregation) runOnRows(held int64) (*resultPage, error) {
	v, err := a.openView(a.name, errors.New(a.name+indexerlink.NoSuchIndexSuffix))
	if err != nil {
		return nil, err
	}
	defer v.close()
	if err := a.acquire(v.x.evaluations); err != nil {
		return nil, err
	}
	defer func() { <-v.x.evaluations }()
	a.parsed, err = engine.ParseAggregation(v.x.definition, a.args)
	if err == nil && a.readsJSON {
		a.parsed, err = a.parsed.WithDocuments()
	}
	if err != nil {
		return nil, err
	}
	a.text = v.x.text
	a.rows = 0
	a.limitMemory()
	timer := newQueryTimer(a.call.Context, a.parsed.TimeoutMillis())
	timer.resume()
	a.run, err = v.x.rows.Aggregate(a.parsed, engine.RunOptions{
		Now: v.now, Stop: timer.check, Margin: chooseMargin(a.previous), Resp3: a.call.Resp3, Emit: a.writeRow,
		Reserve: func(bytes int64) error { return a.memory.resize(max(held, bytes)) },
	})
	timer.pause()
	if err != nil || a.run.Pending == nil {
		return nil, err
	}
	p := newResultPage(a.run.Pending, v, timer)
	p.bytes += a.run.Memory()
	a.recallDocuments(p, a.previous)
	return p, nil
}

// runOnDocuments runs the remaining steps. It has no view, so it can wait for memory without starting again.
func (a *aggregation) runOnDocuments(p *resultPage) error {
	takeContent := func(hit int) []byte {
		defer a.unstow(&p.contents[hit])
		return bytes.Join(p.contents[hit].pieces, nil)
	}
	p.timer.resume()
	return a.run.Resume(takeContent, func(bytes int64) error {
		err := a.memory.resize(p.bytes + bytes)
		if !errors.Is(err, errCrowded) {
			return err
		}
		p.timer.pause()
		defer p.timer.resume()
		return a.awaitTurn()
	})
}

// writeRow adds a row to the output, for a cursor after its length. It returns the growth of the output's heap.
func (a *aggregation) writeRow(row []byte) (int, error) {
	before := a.output.full.heapBytes
	if a.parsed.Cursor != nil {
		if err := binary.Write(&a.output, binary.LittleEndian, uint32(len(row))); err != nil {
			return 0, err
		}
	}
	_, err := a.output.Write(row)
	a.rows++
	return int(a.output.full.heapBytes - before), err
}

// frameRows puts the start of the reply before the rows, and returns its end.
func (a *aggregation) frameRows() []byte {
	head, tail := engine.FrameRows(a.call.Resp3, a.rows, a.run.Total)
	if o := &a.output; len(o.full.pieces) > 0 {
		o.full.pieces = slices.Insert(o.full.pieces, 0, head)
		return tail
	}
	defer a.clearOutput()
	return slices.Concat(head, a.output.rest, tail)
}
