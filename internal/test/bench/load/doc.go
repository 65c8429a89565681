//go:build linux

// Package load implements the benchmark's load generator.
//
// One thread serves all connections, as in redis-benchmark. It shares the CPUs with the target, so it must
// be cheap. It compares every reply with the expected bytes, so a benchmark cannot count rejections as
// work.
package load
