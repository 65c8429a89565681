package archive

import (
	"fmt"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/distributedstorage/ds/internal/ops/health"
	"github.com/distributedstorage/ds/internal/test/require"
)

//test:large
func TestOnlyAnAccidentIsAMassDeletion(t *testing.T) {
	t.Parallel()
	const keys = 150
	s, ctx := newSite(t), t.Context()
	// forEachKey also waits for a restore point.
	forEachKey := func(queue func(p redis.Pipeliner, n string)) {
		p := s.db.Pipeline()
		for i := range keys {
			queue(p, fmt.Sprint(i))
		}
		require.Success(t)(p.Exec(ctx))
		now := time.Now().UnixMilli()
		s.awaitReport("a restore point", func(r health.Archive) bool { return r.Newest > now })
	}
	archiver := s.start().await("base is complete")
	forEachKey(func(p redis.Pipeliner, n string) {
		p.MSet(ctx, "job"+n, 1, "cart"+n, 1, "user"+n, 1, "session"+n, 1)
		p.Set(ctx, "evicted"+n, 1, time.Hour)
		p.Set(ctx, "expired"+n, 1, time.Millisecond)
		p.RPush(ctx, "active", n, n)
	})
	s.do("CONFIG", "SET", "maxmemory-policy", "volatile-lru", "maxmemory", 1)
	require.Eventually(t, "eviction", func() bool {
		s.db.Set(ctx, "pressure", 1, 0)
		return len(s.db.Keys(ctx, "evicted*").Val()) == 0
	})
	s.do("CONFIG", "SET", "maxmemory", 0)
	forEachKey(func(p redis.Pipeliner, n string) {
		p.Eval(ctx, "redis.call('LPOP', KEYS[1]) return redis.call('DEL', KEYS[2])", []string{"active", "job" + n})
		p.Del(ctx, "missing"+n, "expired"+n)
	})
	forEachKey(func(p redis.Pipeliner, n string) {
		p.Del(ctx, "session"+n)
		p.Unlink(ctx, "cart"+n, "user"+n)
	})
	s.awaitReport("the deletion", func(r health.Archive) bool { return len(r.Deletions) == 1 })
	require.NoError(t, archiver.stop())
	timeline, err := open(t, s.bucket).ReadTimeline(ctx, 10)
	require.NoError(t, err)
	require.Equal(t, len(timeline.Deletions), 1)
	if got := timeline.Deletions[0].Keys; got > 3*keys || got < 3*keys-10 { // a cut may separate the last few
		t.Errorf("%d keys were counted, want %d", got, 3*keys)
	}
}
