package testbed

import (
	"context"
	"fmt"
	"strings"

	"github.com/redis/go-redis/v9"

	"github.com/distributedstorage/ds/client"
)

// Doer is what a go-redis client and a pipeline have in common.
type Doer interface {
	Do(ctx context.Context, args ...any) *redis.Cmd
}

// AskWhy asks DS WHY; through a pipeline the reply is read with ReadWhy later.
func AskWhy(ctx context.Context, c Doer, key string) (client.Why, error) {
	return ReadWhy(c.Do(ctx, "DS", "WHY", key))
}

// ReadWhy reads the reply of DS WHY.
func ReadWhy(cmd *redis.Cmd) (client.Why, error) { return read(cmd, client.ParseWhy) }

// AskServers asks DS SERVERS.
func AskServers(ctx context.Context, c Doer) ([]client.Server, error) {
	return read(c.Do(ctx, "DS", "SERVERS"), client.ParseServers)
}

// AskRouters asks DS ROUTERS.
func AskRouters(ctx context.Context, c Doer) ([]client.Router, error) {
	return read(c.Do(ctx, "DS", "ROUTERS"), client.ParseRouters)
}

// AskConverged asks DS CONVERGED.
func AskConverged(ctx context.Context, c Doer) (client.Convergence, error) {
	return read(c.Do(ctx, "DS", "CONVERGED"), client.ParseConvergence)
}

// AskResize asks DS RESIZE, with words behind it.
func AskResize(ctx context.Context, c Doer, words string) (client.Size, error) {
	args := []any{"DS", "RESIZE"}
	for word := range strings.FieldsSeq(words) {
		args = append(args, word)
	}
	return read(c.Do(ctx, args...), client.ParseSize)
}

func read[T any](cmd *redis.Cmd, parse func(any) (T, error)) (got T, err error) {
	reply, err := cmd.Result()
	if err == nil {
		got, err = parse(reply)
	}
	if err != nil {
		return got, fmt.Errorf("DS %v: %w", cmd.Args()[1], err)
	}
	return got, nil
}
