package search

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/search/control"
	"github.com/distributedstorage/ds/internal/search/engine"
	"github.com/distributedstorage/ds/internal/transport/respcodec"
)

const (
	// A dropped index follows the store for retiredTime, because some applications drop and create their index at
	// every start. maxRetired bounds the work for those that create many.
	retiredTime = time.Minute
	maxRetired  = 4
	// maxEvaluations limits the queries that one index evaluates at a time. replyMemory limits their memory.
	maxEvaluations = 8
)

// index is one search index.
type index struct {
	text       string             // the definition, as it is stored
	definition *engine.Definition // nil if it is invalid
	invalid    error

	wake        signal             // for the worker
	stop        context.CancelFunc // ends the worker
	evaluations chan struct{}      // has an element for each query that is being evaluated

	// Only the worker locks rowsMu for writing, so it reads without the lock. Never wait for it under indexer.mu.
	rowsMu sync.RWMutex
	rows   *engine.Index // nil until the saved rows are loaded, and after the rows are freed

	// indexer.mu guards the remaining fields.
	tracker   control.Tracker
	recovery  control.Recovery
	probation bool      // see control.Probation
	retiredAt time.Time // zero unless the index is dropped
	waiters   []*waiter
	failure   error // why the worker's last step has failed
	stats     engine.Stats
	peakRows  int // the engine keeps the memory of removed rows for new ones
	progress  float64
	loading   bool // the worker has yet to load the saved rows
}

func (x *index) isRetired() bool { return !x.retiredAt.IsZero() }

// encodeDefinition returns the stored form of the arguments of FT.CREATE.
func encodeDefinition(args []string) string { return string(respcodec.AppendCommand(nil, args...)) }

func parseDefinition(text string) (*engine.Definition, error) {
	array, err := respcodec.NewReader(strings.NewReader(text)).ReadReply()
	if err != nil {
		return nil, err
	}
	args := make([]string, len(array.Items))
	for i, item := range array.Items {
		args[i] = item.Text
	}
	return engine.ParseDefinition(args)
}

// readDefinitions returns the stored definitions by name.
func (s *indexer) readDefinitions(ctx context.Context) (map[string]string, error) {
	var found reading
	err := s.store.read(ctx, []string{command.IndexesKey}, func(_ int, r reading) error {
		found = r
		return nil
	})
	if err != nil {
		return nil, err
	}
	texts := map[string]string{}
	if d := found.document; d != nil && d.Head.Type.Visible() == kv.TypeHash {
		for name, text := range d.Fields() {
			texts[string(name)] = string(text)
		}
	}
	return texts, found.err
}

// redefineLocked makes the indexes equal to the stored definitions. New workers end with ctx.
func (s *indexer) redefineLocked(ctx context.Context, texts map[string]string) {
	for name, x := range s.mu.indexes {
		if text, defined := texts[name]; !defined || text != x.text {
			delete(s.mu.indexes, name)
			x.retiredAt = time.Now()
			x.dismissWaitersLocked(errDropped)
			s.mu.unsaved = true
		}
	}
	for name, text := range texts {
		if s.mu.indexes[name] == nil {
			s.mu.indexes[name] = s.openIndexLocked(ctx, text)
		}
	}
	s.discardRetiredLocked()
}

// openIndexLocked returns a retired index with the definition, or a new one.
func (s *indexer) openIndexLocked(ctx context.Context, text string) *index {
	for _, x := range s.mu.logged {
		if x.isRetired() && x.text == text {
			x.retiredAt = time.Time{}
			s.mu.unsaved = true
			return x
		}
	}
	definition, err := parseDefinition(text)
	if err != nil {
		return &index{text: text, invalid: fmt.Errorf("ERR this release can't use the definition of the index: %w", err)}
	}
	x := &index{text: text, definition: definition, wake: newSignal(), evaluations: make(chan struct{}, maxEvaluations), loading: true}
	ctx, x.stop = context.WithCancel(ctx)
	s.mu.logged = append(slices.Clip(s.mu.logged), x)
	s.workers.Go(func() { s.runWorker(ctx, x) })
	return x
}

// discardRetiredLocked discards the retired indexes that are incomplete, too old or too many.
func (s *indexer) discardRetiredLocked() {
	var kept []*index
	for _, x := range s.mu.logged {
		switch {
		case !x.isRetired():
		case x.tracker.Phase() != control.Following || time.Since(x.retiredAt) >= retiredTime:
			s.discardLocked(x)
		default:
			kept = append(kept, x)
		}
	}
	slices.SortFunc(kept, func(a, b *index) int { return b.retiredAt.Compare(a.retiredAt) })
	for _, x := range kept[min(len(kept), maxRetired):] {
		s.discardLocked(x)
	}
}

// discardLocked ends a retired index.
func (s *indexer) discardLocked(x *index) {
	x.tracker.Free()
	x.stop()
	s.mu.logged = slices.DeleteFunc(slices.Clone(s.mu.logged), func(other *index) bool { return other == x })
}
