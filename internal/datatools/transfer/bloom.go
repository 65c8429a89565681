package transfer

import (
	"fmt"
	"strings"

	"github.com/distributedstorage/ds/internal/datatools/dump"
	"github.com/distributedstorage/ds/internal/datatools/respclient"
	"github.com/distributedstorage/ds/internal/transport/respcodec"
)

// This file has the rules of a restore and a replay for Bloom filters.

// skipHiddenFilters makes Bloom filters count as unsupported if the store lacks them.
func (r *restoration) skipHiddenFilters(c *respclient.Conn) error {
	reply, err := c.Ask(dump.LoadChunk)
	r.in.skipsBloom = reply.IsUnknownCommand()
	return err
}

// checkFilters fails if the store or the user lacks BF.LOADCHUNK. The probe's cursor is invalid, so it has no
// effect.
func checkFilters(c *respclient.Conn, key []byte) error {
	reply, err := c.Ask(dump.LoadChunk, string(key), "", "")
	switch {
	case reply.IsUnknownCommand():
		return fmt.Errorf("the file has Bloom filters, such as %.60q, and %s", key, adviseOnFilters(c))
	case reply.HasCode("NOPERM"):
		return fmt.Errorf("the file has Bloom filters, for which the user needs +@bloom: %w", reply.Err())
	}
	return err
}

// adviseOnFilters is like adviseOnDocuments.
func adviseOnFilters(c *respclient.Conn) string {
	if isOtherServer(c) {
		return "the server does not offer them: that needs Redis 8 or RedisBloom. --skip-unsupported leaves them out"
	}
	return dump.BloomAdvice
}

// findReplayError returns the error in the reply to a replayed command, or nil.
func findReplayError(words []string, reply respcodec.Reply) error {
	switch {
	case !dump.IsBloomCommand(strings.ToUpper(words[0])):
		return reply.Err()
	case reply.IsUnknownCommand():
		return respcodec.Refusal(dump.BloomAdvice)
	}
	return dump.FindBloomError(reply)
}
