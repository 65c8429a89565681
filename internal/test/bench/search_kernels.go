//go:build linux

package main

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"math"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strconv"
	"time"

	"github.com/viterin/vek/vek32"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/search/engine"
	"github.com/distributedstorage/ds/internal/test/bench/targets"
)

// kernelQueries is the number of searches of the row "knn-cpu". Search n is for vector n.
const kernelQueries = 50

// measureKernels prints the CPU time of a search for the nearest vectors, without a store around it.
func (s *settings) measureKernels(ctx context.Context) error {
	fmt.Printf("\nCPU time of a search among %d vectors\n", s.vectors)
	queries := min(kernelQueries, s.vectors)
	searchIndex, err := buildEngineSearch(s.vectors, queries)
	if err != nil {
		return err
	}
	own, err := timeSearches(queries, searchIndex)
	if err != nil {
		return err
	}
	fmt.Printf("%-29s %.2f ms\n", "the engine's scan of codes:", own.Seconds()*1000)
	printRival := func(label string, used time.Duration) {
		fmt.Printf("%-29s %.2f ms, %.1f times as much\n", label+":", used.Seconds()*1000, used.Seconds()/own.Seconds())
	}

	matrix := makeMatrix(s.vectors)
	plain, err := timeSearches(queries, func(n int) (int, error) { return scanMatrix(matrix, n), nil })
	if err != nil {
		return err
	}
	printRival("a plain scan of float32", plain)

	if exec.CommandContext(ctx, debianPython, "-c", "import faiss").Run() != nil {
		fmt.Println("FAISS is left out: install Debian's python3-faiss")
		return nil
	}
	faiss, err := timeFAISS(ctx, matrix, queries)
	if err == nil {
		printRival("FAISS' IndexFlatIP", faiss)
	}
	return err
}

// timeSearches returns the mean CPU time of a search, which must find the vector that it is given.
func timeSearches(queries int, findNearest func(n int) (int, error)) (time.Duration, error) {
	runtime.GC() // of what the setup has left
	before, err := targets.ReadCPUTime(os.Getpid())
	if err != nil {
		return 0, err
	}
	for n := range queries {
		nearest, err := findNearest(n)
		if err != nil {
			return 0, err
		}
		if nearest != n {
			return 0, fmt.Errorf("the nearest neighbor of vector %d is %d", n, nearest)
		}
	}
	after, err := targets.ReadCPUTime(os.Getpid())
	return (after - before) / time.Duration(queries), err
}

func formatArguments(words []any) (args []string) {
	for _, word := range words {
		args = append(args, fmt.Sprintf("%s", word))
	}
	return args
}

// buildEngineSearch indexes the vectors, and returns a function that runs one of the first queries of the row "knn".
func buildEngineSearch(vectors, queries int) (func(n int) (int, error), error) {
	definition, err := engine.ParseDefinition(formatArguments(splitWords(vectorIndex)[2:]))
	if err != nil {
		return nil, err
	}
	index := engine.New(definition, math.MaxInt32, nil)
	for n := range vectors {
		head := kv.Head{Version: kv.Version{Seq: uint64(n + 1)}, Kind: kv.Live, Type: kv.TypeHash}
		content := binary.AppendUvarint([]byte("\x01v"), 4*vectorDimensions)
		index.Put(fmt.Sprint(vectorPrefix, n), &command.Document{Head: head, Content: append(content, makeVector(n)...)})
	}
	parsed := make([]*engine.Query, queries)
	for n := range parsed {
		if parsed[n], err = engine.ParseQuery(definition, formatArguments(searchNearest(n)[2:])); err != nil {
			return nil, err
		}
	}
	return func(n int) (int, error) {
		result, err := index.Search(parsed[n], 0, nil, nil)
		if err != nil || len(result.Hits) == 0 {
			return -1, err
		}
		return strconv.Atoi(result.Hits[0].Key[len(vectorPrefix):])
	}, nil
}

// makeMatrix returns the vectors of makeVector with the length 1, one after the other.
func makeMatrix(vectors int) []float32 {
	matrix := make([]float32, 0, vectors*vectorDimensions)
	for n := range vectors {
		for element := range slices.Chunk(makeVector(n), 4) {
			matrix = append(matrix, math.Float32frombits(binary.LittleEndian.Uint32(element)))
		}
		vector := matrix[n*vectorDimensions:]
		vek32.DivNumber_Inplace(vector, vek32.Norm(vector))
	}
	return matrix
}

// scanMatrix returns the nearest neighbor of vector n. It is the best case of a float32 scan: it reads one array.
func scanMatrix(matrix []float32, n int) (nearest int) {
	query, highest := matrix[n*vectorDimensions:][:vectorDimensions], float32(-1)
	for i := range len(matrix) / vectorDimensions {
		if similarity := vek32.Dot(query, matrix[i*vectorDimensions:][:vectorDimensions]); similarity > highest {
			nearest, highest = i, similarity
		}
	}
	return nearest
}

// debianPython sees Debian's packages, unlike another Python in PATH.
const debianPython = "/usr/bin/python3"

// faissScript reads a matrix, and prints the mean CPU time of a search on one thread, in nanoseconds.
const faissScript = `
import sys, time, faiss, numpy
dimensions, queries = map(int, sys.argv[1:])
matrix = numpy.frombuffer(sys.stdin.buffer.read(), "<f4").reshape(-1, dimensions)
faiss.omp_set_num_threads(1)
index = faiss.IndexFlatIP(dimensions)
index.add(matrix)
before = time.thread_time_ns()
for n in range(queries):
    assert index.search(matrix[n:n+1], 10)[1][0][0] == n
print((time.thread_time_ns() - before) // queries)
`

func timeFAISS(ctx context.Context, matrix []float32, queries int) (time.Duration, error) {
	input, err := binary.Append(nil, binary.LittleEndian, matrix)
	if err != nil {
		return 0, err
	}
	python := exec.CommandContext(ctx, debianPython, "-c", faissScript,
		fmt.Sprint(vectorDimensions), fmt.Sprint(queries))
	python.Stdin = bytes.NewReader(input)
	python.Stderr = os.Stderr
	output, err := python.Output()
	if err != nil {
		return 0, fmt.Errorf("FAISS: %w", err)
	}
	return time.ParseDuration(string(bytes.TrimSpace(output)) + "ns")
}
