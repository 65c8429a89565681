package engine

import (
	"fmt"
	"math/rand/v2"
	"runtime"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/kv"
)

// workload makes the documents of an application. Each round has other values under the same keys.
type workload struct {
	definition string
	document   func(i, round int) (key string, d *command.Document)
}

func uuid(kind, i int) string {
	r := rand.NewPCG(uint64(kind), uint64(i))
	s := fmt.Sprintf("%016x%016x", r.Uint64(), r.Uint64())
	return s[:8] + "-" + s[8:12] + "-" + s[12:16] + "-" + s[16:20] + "-" + s[20:]
}

// checkpoints has LangGraph's schema, with ten checkpoints in each thread, and three unique tags in each.
var checkpoints = workload{
	"ON JSON PREFIX 1 checkpoint: SCHEMA $.thread_id AS thread_id TAG $.run_id AS run_id TAG $.checkpoint_ns AS ns TAG " +
		"$.checkpoint_id AS id TAG $.parent_checkpoint_id AS parent TAG $.checkpoint_ts AS ts NUMERIC " +
		"$.source AS source TAG $.step AS step NUMERIC $.has_writes AS has_writes TAG",
	func(i, round int) (string, *command.Document) {
		thread := uuid(0, i/10)
		text := fmt.Appendf(nil, `{"thread_id":%q,"run_id":%q,"checkpoint_ns":"__empty__","checkpoint_id":%q,`+
			`"parent_checkpoint_id":%q,"checkpoint_ts":%d,"source":"loop","step":%d,"has_writes":%v}`,
			thread, uuid(2*round+1, i), uuid(2*round+2, i), uuid(2*round+2, i-1), 1_700_000_000_000+i, i%10, i%3 == 0)
		d := &command.Document{Head: headOf(kv.TypeJSON, uint64(i+1)), Content: text}
		return "checkpoint:" + thread + ":__empty__:" + uuid(-1, i), d
	},
}

var articles = workload{
	"SCHEMA body TEXT labels TAG at GEO",
	func(i, round int) (string, *command.Document) {
		r := rand.New(rand.NewPCG(uint64(i), uint64(round)))
		frequent := rand.NewZipf(r, 1.1, 1, 20_000)
		var body strings.Builder
		for range 10 + r.IntN(60) {
			fmt.Fprint(&body, "word", frequent.Uint64(), " ")
		}
		d := hashOf(uint64(i+1), "body", body.String(), "labels", fmt.Sprint("News,Topic", r.IntN(50)), "at", "1,2")
		d.Head.Expiry = 1000 + r.Int64N(1000)
		return fmt.Sprint("article:", i), d
	},
}

func embeddings(dimension int, metric string) workload {
	return workload{
		fmt.Sprintf("SCHEMA v VECTOR FLAT 6 TYPE FLOAT32 DIM %d DISTANCE_METRIC %s", dimension, metric),
		func(i, round int) (string, *command.Document) {
			return fmt.Sprint("memory:", i), hashOf(uint64(i+1), "v", randomBlob(dimension, i, round))
		},
	}
}

func randomBlob(dimension, i, round int) string {
	r := rand.New(rand.NewPCG(uint64(i), uint64(round)))
	v := make([]float32, dimension)
	for j := range v {
		v[j] = r.Float32() - 0.5
	}
	return blobOf(v)
}

func (w workload) write(x *Index, documents, round int) {
	for i := range documents {
		x.Put(w.document(i, round))
	}
}

func (w workload) build(documents int) *Index {
	x := newIndex(w.definition)
	w.write(x, documents, 0)
	return x
}

func liveHeap() int64 {
	var stats runtime.MemStats
	runtime.GC()
	runtime.GC() // which empties the pools of fmt
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc)
}

func TestMemoryIsAccountedAndFlat(t *testing.T) {
	for _, c := range []struct {
		name                string
		workload            workload
		documents, rowBytes int
	}{
		{"checkpoints", checkpoints, 4000, 600},
		{"articles", articles, 2000, 1800},
		{"embeddings", embeddings(384, "COSINE"), 1000, 5*384 + 250},
	} {
		t.Run(c.name, func(t *testing.T) {
			before := liveHeap()
			x := c.workload.build(c.documents)
			measure := func(when string) int64 {
				heap, accounted := liveHeap()-before, x.Memory()
				t.Logf("%s: %d bytes of heap for each document, %d accounted", when, heap/int64(c.documents), accounted/int64(c.documents))
				if heap > accounted*11/10 || accounted > heap*11/10 {
					t.Errorf("%s: the heap has %d bytes, but Memory returns %d", when, heap, accounted)
				}
				return heap
			}
			first := measure("after the build")
			if first > int64(c.documents*c.rowBytes) {
				t.Errorf("a row takes more than %d bytes", c.rowBytes)
			}
			c.workload.write(x, c.documents, 1)
			settled := measure("after one rewrite")
			for round := range 9 {
				c.workload.write(x, c.documents, 2+round)
			}
			if last := measure("after ten rewrites"); last > settled*11/10 || last > first*12/10 {
				t.Errorf("rewrites raised the heap from %d over %d to %d bytes", first, settled, last)
			}
		})
	}
}

func TestNewKeysReuseTheRowsOfRemovedOnes(t *testing.T) {
	const window = 500
	x := checkpoints.build(window)
	var settled int64
	for i := window; i < 20*window; i++ {
		oldest, _ := checkpoints.document(i-window, 0)
		x.Remove(oldest)
		x.Put(checkpoints.document(i, 0))
		if i == 2*window {
			settled = x.Memory()
		}
	}
	if len(x.marks) != window || x.Memory() > settled*11/10 {
		t.Errorf("%d documents have %d rows and %d bytes, after %d at first", window, len(x.marks), x.Memory(), settled)
	}
}
