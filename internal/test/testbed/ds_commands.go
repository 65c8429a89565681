package testbed

import (
	"context"
	"fmt"
	"strings"

	"github.com/redis/go-redis/v9"

	"github.com/distributedstorage/ds/client"
)

// Doer is the part of go-redis clients and pipelines that the DS command queries need.
type Doer interface {
	Do(ctx context.Context, args ...any) *redis.Cmd
}

// QueryWhy sends DS WHY and parses the reply. In a pipeline, use ReadWhy instead.
func QueryWhy(ctx context.Context, c Doer, key string) (client.Why, error) {
	return ReadWhy(c.Do(ctx, "DS", "WHY", key))
}

// ReadWhy parses the reply to DS WHY.
func ReadWhy(cmd *redis.Cmd) (client.Why, error) { return parseReply(cmd, client.ParseWhy) }

// QueryServers sends DS SERVERS and parses the reply.
func QueryServers(ctx context.Context, c Doer) ([]client.Server, error) {
	return parseReply(c.Do(ctx, "DS", "SERVERS"), client.ParseServers)
}

// QueryRouters sends DS ROUTERS and parses the reply.
func QueryRouters(ctx context.Context, c Doer) ([]client.Router, error) {
	return parseReply(c.Do(ctx, "DS", "ROUTERS"), client.ParseRouters)
}

// QueryConverged sends DS CONVERGED and parses the reply.
func QueryConverged(ctx context.Context, c Doer) (client.Convergence, error) {
	return parseReply(c.Do(ctx, "DS", "CONVERGED"), client.ParseConvergence)
}

// Resize sends DS RESIZE with the space-separated arguments in words. Without arguments it only queries the
// progress.
func Resize(ctx context.Context, c Doer, words string) (client.Size, error) {
	args := []any{"DS", "RESIZE"}
	for word := range strings.FieldsSeq(words) {
		args = append(args, word)
	}
	return parseReply(c.Do(ctx, args...), client.ParseSize)
}

func parseReply[T any](cmd *redis.Cmd, parse func(any) (T, error)) (got T, err error) {
	reply, err := cmd.Result()
	if err == nil {
		got, err = parse(reply)
	}
	if err != nil {
		return got, fmt.Errorf("DS %v: %w", cmd.Args()[1], err)
	}
	return got, nil
}
