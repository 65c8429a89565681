package main

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/distributedstorage/ds/internal/datatools/archive"
	"github.com/distributedstorage/ds/internal/test/require"
)

//test:large
func TestHistoryFindsTheMoment(t *testing.T) {
	t.Parallel()
	const key = "cart:\x1b[2J"
	s, ctx := startArchivedStore(t), t.Context()
	awaitRows := func(n int) (h archive.History) {
		require.Eventually(t, "the history", func() bool {
			out, _, _ := dsctl("", "--json", "archive", "history", s.dir, "--match", "cart:*")
			return json.Unmarshal([]byte(out), &h) == nil && len(h.Rows) == n
		})
		return h
	}
	require.NoError(t, s.db.MSet(ctx, key, "last", "other", 1).Err())
	awaitRows(1)
	require.NoError(t, s.db.Del(ctx, key, "other").Err())
	row := awaitRows(2).Rows[1]
	out, _, _ := dsctl("", "archive", "history", s.dir, "--match", "cart:*")
	require.Equal(t, strings.Contains(out, "\x1b"), false)
	flags := strings.Fields(out[strings.Index(out, "--missing"):])
	s.expect(exitOK, "1 keys restored", append([]string{"restore", s.dir, "--match", "cart:*"}, flags...)...)
	require.Equal(t, s.db.Get(ctx, key).Val(), "last")

	s.expect(exitOK, "last", "export", s.dir, "--at", fmt.Sprintf("%s/%d", row.Before, row.Before.Segment))
	s.expect(exitFailed, "in segment", "export", s.dir, "--at", fmt.Sprintf("%s/%d", row.Before, row.Until.Segment))
	s.expect(exitFailed, "earlier than --since", "archive", "history", s.dir, "--since=-1h", "--until=-2h")
	s.expect(exitFailed, "--limit", "archive", "history", s.dir, "--limit=0")
	s.expect(exitNo, "no restore point since", "archive", "verify", s.dir, "--since", "2999-01-01T00:00Z")
}

func TestVerifyNeedsAPointInItsPeriod(t *testing.T) {
	now := time.Now()
	for _, c := range []struct {
		since string
		age   time.Duration // of the newest point
		empty bool
	}{{"-1d", 25 * time.Hour, true}, {"-1d", 23 * time.Hour, false}, {"-5s", 20 * time.Second, false}, {"-5s", time.Hour, true}, {"-0s", time.Hour, false}, {"", time.Hour, false}} {
		since, err := parseMoment("--since", c.since, now)
		require.NoError(t, err)
		if isPeriodEmpty(since, now.Add(-c.age), now) != c.empty {
			t.Errorf("wrong result for %+v", c)
		}
	}
}
