package transfer_test

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/distributedstorage/ds/embed"
	"github.com/distributedstorage/ds/internal/datatools/transfer"
	"github.com/distributedstorage/ds/internal/kv/rdb"
	"github.com/distributedstorage/ds/internal/test/require"
)

// buildReleasedDump returns a dump of Redis 8.8 with an empty stream s. In its group g, the entries 1 to 3
// are pending, c owns the second, and two are released.
func buildReleasedDump(first, second uint64) string {
	id := func(millis uint64) string { return string(rdb.StreamID{Millis: millis}.AppendRaw(nil)) }
	zero := strings.Repeat("\x00", 8)
	return "REDIS0014\x1b\x01s\x00\x00\x03\x00\x00\x00\x03\x00\x03" +
		"\x01\x01g\x03\x00\x03" +
		"\x03" + id(1) + zero + "\x01" + id(2) + zero + "\x02" + id(3) + zero + "\x03" +
		"\x01\x01c" + zero + zero + "\x01" + id(2) +
		"\x02" + id(first) + id(second) +
		"\x01\x01\x00\x00\x00\xff" + zero
}

func encodeLog(commands string) (log string) {
	for line := range strings.SplitSeq(commands, ";") {
		words := strings.Fields(line)
		log += fmt.Sprintf("*%d\r\n", len(words))
		for _, word := range words {
			log += fmt.Sprintf("$%d\r\n%s\r\n", len(word), word)
		}
	}
	return log
}

func TestReleasedEntriesSurviveImportAndBackup(t *testing.T) {
	t.Parallel()
	ctx, store := t.Context(), startStore(t, embed.RouterConfig{})
	db := connect(t, store)
	replay := func(text string) error {
		_, err := transfer.Replay(ctx, addressOf(store), []string{require.WriteTempFile(t, text)}, quiet())
		return err
	}
	require.ErrorContains(t, replay(buildReleasedDump(3, 2)), `the pending entries of the group "g" differ`)
	require.ErrorContains(t, replay(buildReleasedDump(3, 1)+encodeLog("XNACK s g FAIL IDS 2 1-0")), "doesn't match numids")
	require.NoError(t, replay(buildReleasedDump(3, 1)+encodeLog(`XCFGSET s IDMP-DURATION 5; XADD s IDMP p i 4-0 f v;
		XADD s IDMPAUTO p 5-0 f v; XIDMPRECORD s p i 4-0; XADD s 6-0 f v; XADD s 7-0 f v; XADD s 8-0 f v;
		XCLAIM s g c 0 4-0 5-0 6-0 RETRYCOUNT 5 FORCE JUSTID; XDEL s 6-0; XNACK s g SILENT IDS 1 4; XNACK s g FATAL IDS 1 5-0;
		xnack s g fail ids 2 6-0 8-0; XNACK s g FAIL IDS 2 7-0 9-0 RETRYCOUNT 9 FORCE`)))

	path := filepath.Join(t.TempDir(), "b.rdb")
	require.Success(t)(transfer.Backup(ctx, addressOf(store), path, quiet()))
	require.Success(t)(transfer.Restore(ctx, addressOf(store), path, true, quiet()))
	pending, err := db.XPendingExt(ctx, &redis.XPendingExtArgs{Stream: "s", Group: "g", Start: "-", End: "+", Count: 10}).Result()
	require.NoError(t, err)
	got := ""
	for _, p := range pending {
		got += fmt.Sprintf("%s/%s/%d ", p.ID, p.Consumer, p.RetryCount)
	}
	require.Equal(t, got, "1-0//1 2-0/c/2 3-0//3 4-0//4 5-0//9223372036854775807 6-0//5 7-0//9 ")
	claimed, _, err := db.XAutoClaimJustID(ctx, &redis.XAutoClaimArgs{Stream: "s", Group: "g", Consumer: "d", MinIdle: time.Hour, Start: "0"}).Result()
	require.NoError(t, err)
	require.Equal(t, fmt.Sprint(claimed), "[4-0 5-0 7-0]")
}
