package integration

import (
	"fmt"

	"github.com/redis/go-redis/v9"

	"github.com/distributedstorage/ds/internal/test/require"
)

// drainStream delivers, acknowledges and trims the entries 1-0, 2-0 and so on of a full store's stream.
func (s *scenario) drainStream(db *redis.Client, entries int) {
	s.Helper()
	if err := db.Do(s.ctx, "XADD", "stream", "*", "f", "v").Err(); !redis.HasErrorPrefix(err, "OOM") {
		s.Errorf("XADD on a full disk: %v", err)
	}
	require.NoError(s.T, db.Do(s.ctx, "XREADGROUP", "GROUP", "g", "a", "STREAMS", "stream", ">").Err())
	var ids []string
	for n := range entries {
		ids = append(ids, fmt.Sprint(n+1))
	}
	for _, command := range [][]any{{"XACKDEL", "stream", "g", "ACKED", "IDS", 1, 1}, {"XDELEX", "stream", "DELREF", "IDS", 1, 2}, {"XTRIM", "stream", "MINID", 4, "DELREF"}} {
		require.NoError(s.T, db.Do(s.ctx, command...).Err())
		entries--
	}
	acknowledged, trimmed := db.XAck(s.ctx, "stream", "g", ids...), db.XTrimMaxLen(s.ctx, "stream", 0)
	if int(acknowledged.Val()) != entries || int(trimmed.Val()) != entries {
		s.Errorf("%d entries were acknowledged (%v), and %v", acknowledged.Val(), acknowledged.Err(), trimmed)
	}
}
