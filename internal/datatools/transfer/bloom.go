package transfer

import (
	"fmt"

	"github.com/distributedstorage/ds/internal/datatools/dump"
	"github.com/distributedstorage/ds/internal/datatools/respclient"
)

// This file has the rules of a restore for Bloom filters.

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
