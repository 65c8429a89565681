package main

import (
	"path/filepath"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/distributedstorage/ds/embed"
	"github.com/distributedstorage/ds/embed/embedtest"
	"github.com/distributedstorage/ds/internal/test/difftest"
	"github.com/distributedstorage/ds/internal/test/require"
)

// A Redis before 8.6 loads a backup of streams whose pairs have expired, and an export of an earlier backup.
//
//test:large
func TestRedisLoadsStreamsWithExpiredPairs(t *testing.T) {
	t.Parallel()
	addr, backups, exports := embedtest.New(t, embed.RouterConfig{}).Addr(), t.TempDir(), t.TempDir()
	lines := require.WriteTempFile(t, `{"key":"s","type":"stream","value":[["entry","1-0","f","v"],["stream","1-0","0-0",1],`+
		`["group","g","1-0",1],["idmp-retention",5,5],["idmp-pair","p","a","1-0"],["idmp-counters",1,0]]}`)
	expectDsctl(t, addr, exitOK, "", "restore", lines)
	expectDsctl(t, addr, exitOK, "", "backup", filepath.Join(backups, "dump.rdb"))
	expectDsctl(t, "", exitOK, "", "export", lines, "--rdb", filepath.Join(exports, "dump.rdb"))
	for _, dir := range []string{backups, exports} {
		theirs := redis.NewClient(&redis.Options{Network: "unix", Addr: difftest.StartRedis(t, "--dir", dir)})
		defer theirs.Close()
		require.Eventually(t, "Redis to load the dump", func() bool { return theirs.Ping(t.Context()).Err() == nil })
		require.Equal(t, theirs.XLen(t.Context(), "s").Val(), 1)
	}
}
