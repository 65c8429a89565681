package engine

// go test ./internal/search/engine -run '^$' -bench . -documents 1000000

import (
	"flag"
	"fmt"
	"runtime"
	"syscall"
	"testing"
)

var documents = flag.Int("documents", 100_000, "the checkpoints of the benchmarks, which have a tenth as many vectors and articles")

func cpuNanoseconds() int64 {
	var usage syscall.Rusage
	must(0, syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
	return usage.Utime.Nano() + usage.Stime.Nano()
}

// measure runs a benchmark's loop, and also reports its CPU time, which other load on the machine distorts less.
func measure(b *testing.B, operation func()) {
	runtime.GC() // of what the setup has left
	before := cpuNanoseconds()
	for b.Loop() {
		operation()
	}
	b.ReportMetric(float64(cpuNanoseconds()-before)/float64(b.N), "cpu-ns/op")
}

func benchmarkSearch(b *testing.B, x *Index, name string, hits int, args ...string) {
	b.Run(name, func(b *testing.B) {
		measure(b, func() {
			if r := must(search(x, 0, args...)); len(r.Hits) != hits {
				b.Fatalf("got %d hits", len(r.Hits))
			}
		})
	})
}

func BenchmarkCheckpoints(b *testing.B) {
	before := liveHeap()
	x := checkpoints.build(*documents)
	heap := liveHeap() - before
	thread := fmt.Sprintf(`@ns:{__empty__} @thread_id:{"%s"}`, uuid(0, *documents/20))
	benchmarkSearch(b, x, "Tag", 10, thread)
	benchmarkSearch(b, x, "TagRangeSorted", 10, "@step:[0 +inf] "+thread, "SORTBY", "id", "DESC")
	benchmarkSearch(b, x, "RangeOfAll", 10, "@ts:[1700000000100 (1700000000110]")
	benchmarkSearch(b, x, "PrefixOfAll", 10, "@id:{ab*}")
	benchmarkSearch(b, x, "SortAll", 10, "*", "SORTBY", "ts", "DESC")
	b.Run("Put", func(b *testing.B) {
		key, d := checkpoints.document(0, 1)
		measure(b, func() {
			x.Put(key, d)
		})
		b.ReportMetric(float64(heap)/float64(*documents), "heap-B/document")
	})
	b.Run("SavePiece", func(b *testing.B) {
		var piece []byte
		measure(b, func() {
			piece, _ = x.NewSaver().AppendNext(piece[:0])
		})
	})
	b.Run("Load", func(b *testing.B) {
		saved := save(x)
		measure(b, func() {
			must(load(x.Definition(), saved))
		})
		b.ReportMetric(float64(len(saved))/float64(*documents), "saved-B/document")
	})
}

func BenchmarkArticles(b *testing.B) {
	x := articles.build(*documents / 10)
	benchmarkSearch(b, x, "RareWords", 10, "word500|word600")
	benchmarkSearch(b, x, "FrequentWords", 10, "word0 word1")
	benchmarkSearch(b, x, "Phrase", 10, `"word3 word4"`)
}

func BenchmarkNearest(b *testing.B) {
	const dimension = 1536
	for _, metric := range []string{"COSINE", "L2"} {
		b.Run(metric, func(b *testing.B) {
			x := embeddings(dimension, metric).build(*documents / 10)
			benchmarkSearch(b, x, "All", 10, "*=>[KNN 10 @v $v]", "PARAMS", "2", "v", randomBlob(dimension, 0, 1))
			b.Run("Put", func(b *testing.B) {
				key, d := embeddings(dimension, metric).document(0, 1)
				measure(b, func() {
					x.Put(key, d)
				})
			})
		})
	}
}
