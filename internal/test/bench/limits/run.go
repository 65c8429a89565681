package limits

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/distributedstorage/ds/internal/test/testbed"
)

// The states of a container.
const (
	Empty = "empty"
	Full  = "full"
)

// Plan selects what Run measures.
type Plan struct {
	Containers []testbed.StandaloneConfig
	States     []string
	Rows       []Row
	// Base, unless it is empty, is the Dsctl of the containers whose limits the store must reach. Each precedes the
	// store's container of its size, which then gets no more keys than it.
	Base string
}

func (p Plan) isBase(c testbed.StandaloneConfig) bool { return p.Base != "" && c.Dsctl == p.Base }

// findBase returns the container that c is compared with, if there is one.
func (p Plan) findBase(c testbed.StandaloneConfig) (base testbed.StandaloneConfig, compares bool) {
	return testbed.StandaloneConfig{MiB: c.MiB, Dsctl: p.Base, TLS: c.TLS}, p.Base != "" && !p.isBase(c) && !c.Redis
}

// groupBySize returns the runs of containers that have the same memory limit.
func (p Plan) groupBySize() (groups [][]testbed.StandaloneConfig) {
	for i, c := range p.Containers {
		if i == 0 || c.MiB != p.Containers[i-1].MiB {
			groups = append(groups, nil)
		}
		groups[len(groups)-1] = append(groups[len(groups)-1], c)
	}
	return groups
}

// parallelContainers keep two cores busy, although each of them often waits for its disk.
const parallelContainers = 3

// cell is a place in the tables.
type cell struct {
	container  testbed.StandaloneConfig
	state, row string
}

// runner collects the results of a plan.
type runner struct {
	Plan
	progress io.Writer

	mu       sync.Mutex // guards the results
	cells    map[cell]string
	reached  map[cell]int
	failures error
}

// Run reports each limit to progress, and then prints the tables. It fails if a process of the store is killed, if it
// hangs, or if refused work has changed a key.
func (p Plan) Run(ctx context.Context, progress, tables io.Writer) error {
	r := &runner{Plan: p, progress: progress, cells: map[cell]string{}, reached: map[cell]int{}}
	lanes, ctx := errgroup.WithContext(ctx)
	lanes.SetLimit(parallelContainers)
	for _, ofOneSize := range p.groupBySize() {
		for _, measure := range []func(context.Context, testbed.StandaloneConfig) error{r.measureStates, r.measureWithArchive} {
			lanes.Go(func() error {
				for _, config := range ofOneSize {
					if err := measure(ctx, config); err != nil {
						return err
					}
				}
				return nil
			})
		}
	}
	err := lanes.Wait()
	for _, state := range p.States {
		r.printTable(tables, state)
	}
	return errors.Join(r.failures, err)
}

// measureStates uses a new container for each state. The keys that fit are counted while the second is filled.
func (r *runner) measureStates(ctx context.Context, config testbed.StandaloneConfig) error {
	isKeysRow := func(row Row) bool { return row.Name == keysRow.Name }
	work := slices.DeleteFunc(slices.Clone(r.Rows), func(row Row) bool { return isKeysRow(row) || row.archives })
	measureWork := func(b *container, state string) error {
		for _, row := range work {
			if slices.Contains(r.States, state) && row.appliesTo(state) && ctx.Err() == nil {
				r.record(ctx, b, state, row, func() limit { return b.measureRow(ctx, row) })
			}
		}
		return ctx.Err()
	}
	isPeer := config.Redis || r.isBase(config)
	err := withContainer(ctx, config, isPeer, func(b *container) error { return measureWork(b, Empty) })
	needsFill := slices.Contains(r.States, Full) && len(work) > 0 || slices.ContainsFunc(r.Rows, isKeysRow)
	if err != nil || !needsFill || config.MiB == 0 {
		return err
	}
	mostKeys := keysRow.most
	if base, compares := r.findBase(config); compares {
		r.mu.Lock()
		mostKeys = r.reached[cell{base, Empty, keysRow.Name}]
		r.mu.Unlock()
	}
	return withContainer(ctx, config, isPeer, func(b *container) error {
		if !r.record(ctx, b, Empty, keysRow, func() limit { return b.fillWithKeys(ctx, mostKeys) }) {
			return ctx.Err()
		}
		return measureWork(b, Full)
	})
}

// measureWithArchive uses a new container for each row that needs an archive.
func (r *runner) measureWithArchive(ctx context.Context, config testbed.StandaloneConfig) error {
	if config.Redis || r.isBase(config) || config.MiB == 0 || !slices.Contains(r.States, Empty) {
		return nil
	}
	archiving := config
	archiving.Archives = true
	for _, row := range r.Rows {
		if !row.archives || config.MiB > cmp.Or(row.maxMiB, config.MiB) {
			continue
		}
		err := withContainer(ctx, archiving, false, func(b *container) error {
			b.config = config // which names the column
			r.record(ctx, b, Empty, row, func() limit { return b.measureRow(ctx, row) })
			return ctx.Err()
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// record measures and reports a cell, and returns false after a failure.
func (r *runner) record(ctx context.Context, b *container, state string, row Row, measure func() limit) bool {
	began := time.Now()
	l := measure()
	if l.err == nil || b.isLimit(l.err) {
		l.err = cmp.Or(b.checkKills(ctx), l.err)
	}
	if ctx.Err() != nil {
		return false
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	place := fmt.Sprintf("%s, %s, %s", r.nameContainer(b.config), state, row.Name)
	text, end := row.formatAmount(l.reached), ""
	if l.err == nil {
		text = "≥ " + text
	} else {
		end = fmt.Sprintf("; at %s: %v", row.formatAmount(l.failed), l.err)
	}
	passed := l.err == nil || b.isLimit(l.err) || b.isPeer && errors.Is(l.err, errHang)
	if !passed {
		text += ", FAILED"
		r.failures = errors.Join(r.failures, errors.New(place+end))
		end += "\n" + b.ReadLog(ctx, 3)
	}
	base, compares := r.findBase(b.config)
	if least := r.reached[cell{base, state, row.Name}]; compares && l.reached < least {
		text += ", BELOW BASE"
		r.failures = errors.Join(r.failures, fmt.Errorf("%s: the base completes %s", place, row.formatAmount(least)))
	}
	r.cells[cell{b.config, state, row.Name}] = text
	r.reached[cell{b.config, state, row.Name}] = l.reached
	fmt.Fprintf(r.progress, "%s: %s (%.1f s)%s\n", place, text, time.Since(began).Seconds(), end)
	return passed
}

// printTable prints the rows of a state in Markdown.
func (r *runner) printTable(w io.Writer, state string) {
	fmt.Fprintf(w, "\n| %s |", map[string]string{Empty: "Empty", Full: "Full of keys"}[state])
	for _, config := range r.Containers {
		fmt.Fprintf(w, " %s |", r.nameContainer(config))
	}
	fmt.Fprintf(w, "\n|---|%s\n", strings.Repeat("--:|", len(r.Containers)))
	for _, row := range r.Rows {
		if !row.appliesTo(state) {
			continue
		}
		fmt.Fprintf(w, "| %s |", row.title)
		for _, config := range r.Containers {
			fmt.Fprintf(w, " %s |", r.cells[cell{config, state, row.Name}])
		}
		fmt.Fprintln(w)
	}
}

func (p Plan) nameContainer(c testbed.StandaloneConfig) string {
	name := fmt.Sprint(c.MiB, " MiB")
	switch {
	case c.MiB == 0:
		name = "unlimited"
	case c.MiB%1024 == 0:
		name = fmt.Sprint(c.MiB/1024, " GiB")
	}
	switch {
	case c.Redis:
		return "Redis, " + name
	case p.isBase(c):
		return "base, " + name
	}
	return name
}

func (r Row) appliesTo(state string) bool { return state == Empty || !r.onlyEmpty }

func (r Row) formatAmount(n int) string {
	text := strconv.Itoa(n)
	for i := len(text) - 3; i > 0; i -= 3 {
		text = text[:i] + "," + text[i:]
	}
	if r.inMB {
		return text + " MB"
	}
	return text
}
