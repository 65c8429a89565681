package engine

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/command"
)

// BenchmarkRewrite alternates between two versions of a chunk of 3 kB of text with its embedding.
func BenchmarkRewrite(b *testing.B) {
	const schema = "ON JSON SCHEMA $.n AS n NUMERIC $.text AS text TEXT " +
		"$.v AS v VECTOR FLAT 6 TYPE FLOAT32 DIM 1536 DISTANCE_METRIC COSINE"
	random := rand.New(rand.NewPCG(1, 1))
	generateFields := func() map[string]any {
		var text strings.Builder
		for text.Len() < 3000 {
			fmt.Fprint(&text, "word", random.IntN(2000), " ")
		}
		vector := make([]float32, 1536)
		for i := range vector {
			vector[i] = random.Float32()
		}
		return map[string]any{"n": random.Int(), "other": random.Int(), "text": text.String(), "v": vector}
	}
	for _, changed := range []string{"other", "n", "text", "v"} {
		b.Run(changed, func(b *testing.B) {
			x, fields := newIndex(schema), generateFields()
			var versions [2]*command.Document
			for i := range versions {
				fields[changed] = generateFields()[changed]
				versions[i] = jsonOf(uint64(i+1), string(must(json.Marshal(fields))))
				x.Put(fmt.Sprint("neighbor", i), versions[i])
			}
			writes := 0
			measure(b, func() {
				x.Put("k", versions[writes%2])
				writes++
			})
		})
	}
}
