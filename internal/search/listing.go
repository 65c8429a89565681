package search

import (
	"context"
	"io"

	"github.com/distributedstorage/ds/internal/search/engine"
)

// listing returns the keys that may be documents of an index. It fetches each page while the caller uses the one
// before.
type listing struct {
	ctx        context.Context
	cancel     context.CancelFunc
	store      store
	definition *engine.Definition

	cursor   uint64
	fetched  chan fetchedPage // nil while no page is requested
	done     bool
	progress float64
}

type fetchedPage struct {
	page
	err error
}

func newListing(ctx context.Context, st store, d *engine.Definition) *listing {
	l := &listing{store: st, definition: d}
	l.ctx, l.cancel = context.WithCancel(ctx)
	return l
}

// next returns the next page, or io.EOF. After another error, it repeats the page.
func (l *listing) next() ([]entry, error) {
	if l.done {
		return nil, io.EOF
	}
	if l.fetched == nil {
		l.fetch()
	}
	p := <-l.fetched
	l.fetched = nil
	if p.err != nil {
		return nil, p.err
	}
	l.cursor = p.next
	l.progress = p.progress
	l.done = p.next == 0
	if !l.done {
		l.fetch()
	}
	entries := p.entries[:0]
	for _, e := range p.entries {
		if l.definition.Covers(e.key) && (!e.head.Exists() || l.definition.Accepts(e.head)) {
			entries = append(entries, e)
		}
	}
	return entries, nil
}

// fetch requests the page at the cursor. A listing passes all keys of the store whatever its prefix, so one listing
// serves all prefixes of the index.
func (l *listing) fetch() {
	fetched := make(chan fetchedPage, 1)
	l.fetched = fetched
	cursor := l.cursor
	go func() {
		p, err := l.store.list(l.ctx, findCommonPrefix(l.definition.Prefixes()), cursor)
		fetched <- fetchedPage{p, err}
	}()
}

// close ends the request that is in progress.
func (l *listing) close() {
	l.cancel()
	if l.fetched != nil {
		<-l.fetched
	}
}

func findCommonPrefix(prefixes []string) string {
	common := prefixes[0]
	for _, prefix := range prefixes[1:] {
		n := 0
		for n < min(len(common), len(prefix)) && common[n] == prefix[n] {
			n++
		}
		common = common[:n]
	}
	return common
}
