//go:build linux

package main

import (
	"context"
	"encoding/binary"
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"github.com/distributedstorage/ds/internal/test/bench/targets"
)

const (
	// threadCheckpoints is the number of checkpoints in each thread, and so of the hits of a query.
	threadCheckpoints = 10
	vectorDimensions  = 1536

	checkpointPrefix, vectorPrefix = "checkpoint:", "vector:"
)

// checkpointIndex has the nine fields of LangGraph's checkpointer.
const checkpointIndex = `FT.CREATE checkpoints ON JSON PREFIX 1 ` + checkpointPrefix + ` SCHEMA
	$.thread_id AS thread_id TAG  $.run_id AS run_id TAG  $.checkpoint_ns AS checkpoint_ns TAG
	$.checkpoint_id AS checkpoint_id TAG  $.parent_checkpoint_id AS parent_checkpoint_id TAG
	$.checkpoint_ts AS checkpoint_ts NUMERIC  $.source AS source TAG  $.step AS step NUMERIC
	$.has_writes AS has_writes TAG`

var vectorIndex = fmt.Sprintf(
	"FT.CREATE vectors PREFIX 1 %s SCHEMA v VECTOR FLAT 6 TYPE FLOAT32 DIM %d DISTANCE_METRIC COSINE",
	vectorPrefix, vectorDimensions)

func splitWords(line string) (words []any) {
	for word := range strings.FieldsSeq(line) {
		words = append(words, word)
	}
	return words
}

// The kinds of IDs, which select the streams of makeID.
const (
	threadIDs = iota
	runIDs
	checkpointIDs
)

// makeID returns a UUID that depends only on its arguments.
func makeID(kind uint64, n int) string {
	source := rand.NewPCG(uint64(n), kind)
	hex := fmt.Sprintf("%016x%016x", source.Uint64(), source.Uint64())
	return hex[:8] + "-" + hex[8:12] + "-" + hex[12:16] + "-" + hex[16:20] + "-" + hex[20:]
}

// setCheckpoint returns the command that writes a checkpoint under the key of number slot. state is not indexed.
func setCheckpoint(slot, n int, state string) []any {
	const firstMillis = 1_800_000_000_000
	thread := n / threadCheckpoints
	key := checkpointPrefix + makeID(threadIDs, slot/threadCheckpoints) + ":__empty__:" + makeID(checkpointIDs, slot)
	document := fmt.Sprintf(`{"thread_id":"%s","run_id":"%s","checkpoint_ns":"__empty__","checkpoint_id":"%s",`+
		`"parent_checkpoint_id":"%s","checkpoint_ts":%d,"source":"loop","step":%d,"has_writes":"false",`+
		`"checkpoint":{"v":4,"channel_values":{"messages":["%s"]}}}`,
		makeID(threadIDs, thread), makeID(runIDs, thread), makeID(checkpointIDs, n), makeID(checkpointIDs, n-1),
		firstMillis+n, n%threadCheckpoints, state)
	return []any{"JSON.SET", key, "$", document}
}

// searchThread returns the query for a thread's checkpoints with their contents, the latest first.
func searchThread(thread int) []any {
	query := "@thread_id:{" + strings.ReplaceAll(makeID(threadIDs, thread), "-", `\-`) + "}"
	return []any{"FT.SEARCH", "checkpoints", query, "SORTBY", "checkpoint_ts", "DESC", "LIMIT", 0, threadCheckpoints}
}

// makeVector returns the bytes of a vector that depends only on n.
func makeVector(n int) []byte {
	source, vector := rand.NewPCG(uint64(n), 0), make([]byte, 0, 4*vectorDimensions)
	for range vectorDimensions {
		element := float32(int16(source.Uint64())) / math.MaxInt16
		vector = binary.LittleEndian.AppendUint32(vector, math.Float32bits(element))
	}
	return vector
}

func setVector(n int) []any { return []any{"HSET", fmt.Sprint(vectorPrefix, n), "v", makeVector(n)} }

// searchNearest returns the query for the ten nearest neighbours of vector n, of which that is the first.
func searchNearest(n int) []any {
	line := "FT.SEARCH vectors QUERY SORTBY distance RETURN 1 distance DIALECT 2 PARAMS 2 q"
	command := append(splitWords(line), makeVector(n))
	command[2] = "*=>[KNN 10 @v $q AS distance]"
	return command
}

// computeCosine returns the similarity of two vectors of makeVector.
func computeCosine(a, b []byte) float64 {
	var product, squaresA, squaresB float32
	for at := 0; at < len(a); at += 4 {
		x := math.Float32frombits(binary.LittleEndian.Uint32(a[at:]))
		y := math.Float32frombits(binary.LittleEndian.Uint32(b[at:]))
		product += x * y
		squaresA += x * x
		squaresB += y * y
	}
	return float64(product) / math.Sqrt(float64(squaresA)*float64(squaresB))
}

// writePlan is a number of commands, which several connections send in pipelines.
type writePlan struct {
	commands, connections, depth int
	makeCommand                  func(n int) []any
}

func (p writePlan) run(ctx context.Context, target *targets.Target) error {
	var taken atomic.Int64
	group, ctx := errgroup.WithContext(ctx)
	for range p.connections {
		group.Go(func() error {
			db := connectTo(target)
			defer db.Close()
			for {
				end := int(taken.Add(int64(p.depth)))
				pipe := db.Pipeline()
				for n := end - p.depth; n < min(end, p.commands); n++ {
					pipe.Do(ctx, p.makeCommand(n)...)
				}
				_, err := pipe.Exec(ctx)
				if err != nil || end >= p.commands {
					return err
				}
			}
		})
	}
	return group.Wait()
}
