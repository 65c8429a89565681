package dump

import (
	"slices"
	"strings"

	"github.com/distributedstorage/ds/internal/kv/rdb"
	"github.com/distributedstorage/ds/internal/transport/respcodec"
)

// This file has the commands for Bloom filters.

// BloomAdvice names the remedy for a store that refuses the commands of Bloom filters.
const BloomAdvice = "the store does not offer Bloom filters: that needs release 0.6.0, and dsctl upgrade-format after an upgrade"

// LoadChunk is the command that writes a chunk of a filter.
const LoadChunk = "BF.LOADCHUNK"

// IsBloomCommand takes a name in upper case.
func IsBloomCommand(name string) bool { return strings.HasPrefix(name, "BF.") }

// FindReplayError returns the error in the reply to a logged command or in its elements, or nil. Redis also logs
// an add that has found its Bloom filter full, so that is no error.
func FindReplayError(reply respcodec.Reply) error {
	for _, r := range slices.Concat([]respcodec.Reply{reply}, reply.Items) {
		if r.IsError() && r.Text != "ERR non scaling filter is full" {
			return r.Err()
		}
	}
	return nil
}

// splitFilter is SplitIntoCommands for a Bloom filter. A command costs more than the zeros that fit into it.
func splitFilter(key string, chunks Members, limit Limit, send func(words []string, members int) error) error {
	joined := rdb.Rechunk([]byte(key), chunks, rdb.ChunkLimit{Bytes: uint64(limit.Bytes), Zeros: uint64(limit.Bytes)})
	return joined(func(m *Member) error {
		return send([]string{LoadChunk, key, string(m.Name), string(m.Value)}, int(rdb.CountFilterItems(m)))
	})
}
