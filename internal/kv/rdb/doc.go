// Package rdb implements RDB, the format of Redis' dump files and of the payloads of DUMP and FUNCTION DUMP.
//
// It reads every encoding of Redis and Valkey, except the values of modules other than JSON and Redis' Bloom
// filters. It writes the oldest encoding that can hold a value. Values are streamed, one member at a time, and a
// length that the input declares causes no allocation until the bytes arrive.
//
// Rejected: github.com/hdt3213/rdb, which allocates any length that a corrupt file declares, verifies no
// checksum, and holds each value in memory.
//
// The oldest encoding lets as many versions of Redis as possible load a value. Rejected: the stream format
// of Redis 7.2, which adds only the consumers' active times, and which Redis 7.0 refuses. Rejected too: the format
// of Redis 8.6 for each stream that has ever had an idempotent producer; see stream_producers.go.
package rdb
