//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/distributedstorage/ds/internal/test/testbed"
)

// maxRoundWrites limits the writes in a round of the row "write". Each replaces another checkpoint.
const maxRoundWrites = 10_000

// measureWrites gives the same writes to this store with an index, and to an equal one that never has one. The two
// take turns, so that a change in the machine's speed affects both.
func (r *searchRig) measureWrites(ctx context.Context) (err error) {
	kind := r.target.Kind
	kind.Name += "-unindexed"
	baseline, err := r.startSearchRig(ctx, kind, r.dir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, baseline.stop()) }()
	if err := r.db.Do(ctx, splitWords(checkpointIndex)...).Err(); err != nil {
		return err
	}
	if err := r.awaitIdleIndexers(ctx); err != nil {
		return err
	}
	var without, with, ratios, indexers []float64
	for round := range r.rounds + 1 {
		plain, err := baseline.measureWriteRound(ctx, round, false)
		if err != nil {
			return err
		}
		indexed, err := r.measureWriteRound(ctx, round, true)
		if err != nil {
			return err
		}
		if round == 0 { // it creates the keys
			continue
		}
		without = append(without, plain.routers)
		with = append(with, indexed.routers)
		ratios = append(ratios, indexed.routers/plain.routers)
		indexers = append(indexers, indexed.indexers/float64(len(r.listRouters())))
	}
	fmt.Printf("%-29s %.1f µs\n", "routers, without an index:", findMedian(without))
	fmt.Printf("%-29s %.1f µs, %.2f times as much (%.2f to %.2f)\n", "routers, with an index:",
		findMedian(with), findMedian(ratios), slices.Min(ratios), slices.Max(ratios))
	fmt.Printf("%-29s %.1f µs\n", "each indexer:", findMedian(indexers))
	return nil
}

func findMedian(values []float64) float64 {
	sorted := slices.Sorted(slices.Values(values))
	return (sorted[(len(sorted)-1)/2] + sorted[len(sorted)/2]) / 2
}

// writeCost is CPU time in microseconds, summed over the processes of a kind.
type writeCost struct{ routers, indexers float64 }

// measureWriteRound returns the cost of one write. All indexed values but the constant ones change in each round.
func (r *searchRig) measureWriteRound(ctx context.Context, round int, isIndexed bool) (writeCost, error) {
	writes := min(r.keys, maxRoundWrites) / threadCheckpoints * threadCheckpoints
	first, state := round*writes, strings.Repeat("s", r.value)
	plan := writePlan{commands: writes, connections: r.connections, depth: 1}
	plan.makeCommand = func(n int) []any { return setCheckpoint(n, first+n, state) }
	before, err := r.readWriteCost(isIndexed)
	if err != nil {
		return writeCost{}, err
	}
	if err := plan.run(ctx, r.target); err != nil {
		return writeCost{}, err
	}
	if isIndexed { // the cost includes the changes that the indexer has yet to fetch
		err := testbed.Retry(ctx, searchTimeout, "the index answers", func(context.Context) error {
			_, err := r.search(ctx, searchThread(first/threadCheckpoints))
			return err
		})
		if err != nil {
			return writeCost{}, err
		}
	}
	after, err := r.readWriteCost(isIndexed)
	return writeCost{
		routers:  (after.routers - before.routers) / float64(writes),
		indexers: (after.indexers - before.indexers) / float64(writes),
	}, err
}

// readWriteCost returns the CPU time since the start of the processes.
func (r *searchRig) readWriteCost(isIndexed bool) (cost writeCost, err error) {
	var used time.Duration
	for _, name := range r.listRouters() {
		used, err = r.target.CPUOf(name)
		if err != nil {
			return cost, err
		}
		cost.routers += micros(used)
	}
	if isIndexed {
		used, err = r.readIndexersCPU()
		cost.indexers = micros(used)
	}
	return cost, err
}
