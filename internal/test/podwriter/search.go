package main

import (
	"context"
	"encoding/binary"
	"fmt"
	"math"
	"math/rand/v2"
	"net/http"
	"strconv"
	"strings"

	"github.com/redis/go-redis/v9"
)

const (
	dimensions   = 1536
	chunkBytes   = 1000
	probedChunks = 10
)

// serveSearch adds the routes /index and /search. They have no read timeout, so each request dials again: a pooled
// connection to a dead node would wait for minutes.
func serveSearch(options redis.Options) {
	options.Protocol, options.ReadTimeout = 2, -1
	for route, run := range map[string]func(context.Context, *redis.Client, int) error{"/index": indexChunks, "/search": searchChunks} {
		http.HandleFunc(route, func(w http.ResponseWriter, r *http.Request) {
			own := options
			client := redis.NewClient(&own)
			defer client.Close()
			count, err := strconv.Atoi(r.FormValue("chunks"))
			if err == nil {
				err = run(r.Context(), client, count)
			}
			if err != nil {
				fmt.Fprintln(w, err)
				return
			}
			fmt.Fprintln(w, "ok")
		})
	}
}

// embedChunk returns the vector of a chunk.
func embedChunk(n int) (vector []byte) {
	random := rand.New(rand.NewPCG(uint64(n), 0))
	for range dimensions {
		vector = binary.LittleEndian.AppendUint32(vector, math.Float32bits(random.Float32()-0.5))
	}
	return vector
}

// indexChunks creates the index, and writes its chunks.
func indexChunks(ctx context.Context, client *redis.Client, count int) error {
	err := client.Do(ctx, "FT.CREATE", "chunks", "PREFIX", 1, "chunk:", "SCHEMA", "text", "TEXT", "n", "NUMERIC",
		"v", "VECTOR", "HNSW", 6, "TYPE", "FLOAT32", "DIM", dimensions, "DISTANCE_METRIC", "COSINE").Err()
	for from := 0; from < count && err == nil; from += batchKeys {
		pipe := client.Pipeline()
		for n := from; n < min(from+batchKeys, count); n++ {
			text := strings.Repeat(fmt.Sprintf("word%05d ", n%1000), chunkBytes/10)
			pipe.HSet(ctx, formatKey("chunk", n), "text", text, "n", n, "v", embedChunk(n))
		}
		_, err = pipe.Exec(ctx)
	}
	return err
}

// searchChunks checks that the index has every chunk, and that some chunks are the nearest to their own vectors.
func searchChunks(ctx context.Context, client *redis.Client, count int) error {
	expect := func(want string, command ...any) error {
		reply, err := client.Do(ctx, command...).Result()
		if err == nil && fmt.Sprint(reply) != want {
			return fmt.Errorf("%s: got %v, want %s", command[0], reply, want)
		}
		return err
	}
	err := expect(fmt.Sprintf("[1 [count %d sum %d]]", count, count*(count-1)/2),
		"FT.AGGREGATE", "chunks", "*", "GROUPBY", 0, "REDUCE", "COUNT", 0, "AS", "count", "REDUCE", "SUM", 1, "@n", "AS", "sum")
	for i := 0; i < probedChunks && err == nil; i++ {
		n := rand.N(count)
		err = expect(fmt.Sprintf("[1 %s [n %d]]", formatKey("chunk", n), n),
			"FT.SEARCH", "chunks", "*=>[KNN 1 @v $q]", "RETURN", 1, "n", "DIALECT", 2, "PARAMS", 2, "q", embedChunk(n))
	}
	return err
}
