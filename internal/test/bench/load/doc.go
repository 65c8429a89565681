//go:build linux

// Package load owns the clients of a benchmark.
//
// One thread serves all connections, as in redis-benchmark: it shares the processors with what it
// measures, so it must be cheap. It knows each answer beforehand to the byte, and any other is an
// error. So a benchmark can't count refusals as work done.
package load
