package search

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/kv/fault"
	"github.com/distributedstorage/ds/internal/search/engine"
	"github.com/distributedstorage/ds/internal/transport/respcodec"
)

// hitBytes is the memory of a hit and its part of the reply, without the key and the content.
const hitBytes = 256

// errOutdated means that a hit has left the version of the cut.
var errOutdated = errors.New("a hit has changed")

// finalError is an error of a request that another read would not cure.
type finalError struct{ error }

// resultPage is the result of a query at a cut, with what its hits show.
type resultPage struct {
	*engine.Result
	text     string // of the index's definition
	now      int64
	renderer *engine.Renderer
	timer    *queryTimer
	bytes    int64 // of the hits and their contents, without those on the shelf

	// The slices have one element for each hit, or none if the reply needs no document.
	contents []stowed            // empty until the hit's document is rendered
	sources  []*command.Document // those documents, without their content
	recalled []*command.Document // documents from memory that are not rendered yet

	neighbors map[string]*command.Document // for the next attempt; see readNeighbors
}

func newResultPage(result *engine.Result, v view, timer *queryTimer) *resultPage {
	p := &resultPage{Result: result, text: v.x.text, now: v.now, timer: timer}
	for _, h := range p.Hits {
		p.bytes += int64(hitBytes + h.Memory())
	}
	return p
}

// recallDocuments takes what it can from the previous attempt, which may be nil, and from the recent documents.
func (r *request) recallDocuments(p, previous *resultPage) {
	var neighbors map[string]*command.Document
	if previous != nil {
		neighbors = previous.neighbors
	}
	earlier := map[string]int{}
	if previous != nil && previous.text == p.text {
		for i := range previous.sources {
			earlier[previous.Hits[i].Key] = i
		}
	}
	p.contents = make([]stowed, len(p.Hits))
	p.sources = make([]*command.Document, len(p.Hits))
	p.recalled = make([]*command.Document, len(p.Hits))
	for i, h := range p.Hits {
		if at, known := earlier[h.Key]; known && isAsOf(previous.sources[at], h.Version, p.now) {
			p.setContent(i, previous.sources[at], previous.contents[at])
			previous.contents[at] = stowed{}
		} else if d := r.recent.get(h.Key); isAsOf(d, h.Version, p.now) {
			p.recalled[i] = d
		} else if d := neighbors[h.Key]; isAsOf(d, h.Version, p.now) {
			p.recalled[i] = d
		}
	}
	r.releasePage()
	r.page = p
}

// releasePage frees the contents that the latest page still has.
func (r *request) releasePage() {
	if r.page == nil {
		return
	}
	for i := range r.page.contents {
		r.unstow(&r.page.contents[i])
	}
	r.page = nil
}

// writePage moves a complete page to the output.
func (r *request) writePage(p *resultPage) error {
	return p.WriteReply(&r.output, r.call.Resp3, r.getMaxReply(), func(hit int) error {
		defer r.unstow(&p.contents[hit])
		for _, piece := range p.contents[hit].pieces {
			if _, err := r.output.Write(piece); err != nil {
				return err
			}
		}
		return nil
	})
}

func (p *resultPage) setContent(hit int, d *command.Document, content stowed) {
	source := *d
	source.Content = nil
	p.sources[hit] = &source
	p.contents[hit] = content
	p.recalled[hit] = nil
	p.bytes += content.heapBytes
}

// renderHit keeps what a hit shows of its document. It may run on the goroutine of a connection.
func (r *request) renderHit(p *resultPage, hit int, d *command.Document) error {
	p.timer.resume()
	rendered, err := r.guard(func() ([]byte, error) { return p.renderer.Render(hit, d) })
	p.timer.pause()
	if err != nil {
		return finalError{err}
	}
	content := r.stow(rendered, p.bytes)
	if err := r.memory.resize(p.bytes + content.heapBytes); err != nil {
		r.unstow(&content)
		return err
	}
	p.setContent(hit, d, content)
	return nil
}

// loadDocuments reads the documents that the page lacks. It waits for memory, and for a store that may recover soon.
func (r *request) loadDocuments(p *resultPage) error {
	p.renderer = p.NewRenderer(r.call.Resp3, r.getMaxReply(), p.timer.check)
	for {
		err := r.readMissing(p)
		_, final := errors.AsType[finalError](err)
		refusal, _ := errors.AsType[respcodec.Refusal](err)
		switch {
		case err == nil || final || errors.Is(err, errOutdated) || errors.Is(err, errReplyTooLarge):
			return err
		case refusal.Code() == fault.NoServer.Prefix(): // the store has already waited
			return refusal
		case errors.Is(err, errCrowded):
			if err := r.awaitTurn(); err != nil {
				return err
			}
		default:
			if err := r.pauseAfter(err); err != nil {
				return err
			}
		}
	}
}

// readMissing makes one attempt to read the documents that the page lacks. After an outdated hit it reads on,
// because the next attempt can use the others.
func (r *request) readMissing(p *resultPage) error {
	if err := r.memory.resize(p.bytes); err != nil {
		return err
	}
	var missing []int
	for i, d := range p.recalled {
		if d != nil {
			if err := r.renderHit(p, i, d); err != nil {
				return err
			}
		} else if p.sources[i] == nil {
			missing = append(missing, i)
		}
	}
	var outdated error
	for window := range slices.Chunk(missing, readWindow) {
		err := r.readHits(p, window)
		if errors.Is(err, errOutdated) {
			outdated = err
		} else if err != nil {
			return err
		}
	}
	return outdated
}

// readHits reads the documents of some hits, given by their positions.
func (r *request) readHits(p *resultPage, hits []int) error {
	keys := make([]string, len(hits))
	for i, hit := range hits {
		keys[i] = p.Hits[hit].Key
	}
	var failure, outdated error
	err := r.store.read(r.call.Context, keys, func(i int, found reading) error {
		switch {
		case found.err != nil:
			failure = nameKey(found.err, keys[i])
		case !isAsOf(found.document, p.Hits[hits[i]].Version, p.now):
			outdated = errOutdated
		default:
			return r.renderHit(p, hits[i], found.document)
		}
		return nil
	})
	return cmp.Or(err, failure, outdated)
}

// nameKey adds the key to the error of a document that an operator must repair.
func nameKey(err error, key string) error {
	if failure, ok := errors.AsType[*documentFailure](err); ok {
		return finalError{fmt.Errorf("%w (key %.200q)", failure, key)}
	}
	return err
}
