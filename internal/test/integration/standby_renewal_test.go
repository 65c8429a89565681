package integration

import (
	"crypto/rand"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/distributedstorage/ds/internal/coord/status"
	"github.com/distributedstorage/ds/internal/test/require"
	"github.com/distributedstorage/ds/internal/test/testbed"
)

// describeSessions returns the values and expiries of keys.
func (s *site) describeSessions(keys []string) string {
	var text strings.Builder
	for _, key := range keys {
		value, err := testbed.ReadValue(s.t.Context(), s.db, key)
		require.NoError(s.t, err)
		fmt.Fprintln(&text, key, value, s.db.PExpireTime(s.t.Context(), key).Val())
	}
	return text.String()
}

// dropKey deletes a key of a standby in a batch, which its archiver then ends. That may also claim the store first.
func (s *site) dropKey(key string) {
	ctx, c := s.t.Context(), s.db.Conn()
	defer c.Close()
	require.Eventually(s.t, "the deletion", func() bool {
		var role status.Standby
		text, _ := c.Do(ctx, "DS", "STANDBY", "CLAIM").Text()
		var place struct{ At, Epoch uint64 }
		return json.Unmarshal([]byte(text), &role) == nil && json.Unmarshal(role.Place, &place) == nil &&
			c.Do(ctx, "DS", "STANDBY", "SET", "loading", place.At, place.Epoch, []byte(role.Place)).Err() == nil &&
			c.Do(ctx, "DS", "APPLY", "DELETE", 0, key).Err() == nil
	})
}

func (s *site) hasReloadedSince(position int) bool {
	return strings.Contains(s.process.Tail(s.process.LogPosition()-position), "loading the restore point")
}

func TestSessionsOutliveTheirFirstExpiry(t *testing.T) {
	t.Parallel()
	// The feed sends a value again if less than 5 s of it remain.
	const sessions, valueBytes, firstMillis, renewableMillis = 40, 8000, 9000, 5000
	location, ctx := t.TempDir(), t.Context()
	primary := startPrimary(t, location, nil)
	standby := startStandby(t, location, nil)

	var keys []string
	began, p := time.Now().UnixMilli(), primary.db.TxPipeline()
	for i := range sessions {
		key, value := fmt.Sprint("session:", i), make([]byte, valueBytes)
		_, _ = rand.Read(value)
		if keys = append(keys, key); i%2 == 0 {
			p.Set(ctx, key, value, 0)
		} else {
			p.HSet(ctx, key, "user", i, "cart", value)
		}
		p.PExpireAt(ctx, key, time.UnixMilli(began+firstMillis))
	}
	p.Set(ctx, "written", "v", 0)
	require.Success(t)(p.Exec(ctx))
	standby.awaitKey("written")
	bytesBefore := measureDirectory(t, location)
	require.NoError(t, standby.process.Stop())
	renewAll := func() {
		for _, key := range keys {
			require.NoError(t, primary.db.Expire(ctx, key, time.Hour).Err())
		}
	}
	renewAll()
	if time.Now().UnixMilli() > began+firstMillis-renewableMillis {
		t.Skip("the machine is so slow that the sessions were not renewed in time")
	}
	require.Eventually(t, "renewals after the first expiry", func() bool {
		isLate := time.Now().UnixMilli() > began+firstMillis
		renewAll()
		return isLate
	})
	primary.setArchived("late")
	if grown := measureDirectory(t, location) - bytesBefore; grown > sessions*valueBytes/2 {
		t.Errorf("the renewals have added %d bytes to the archive", grown)
	}
	want := primary.describeSessions(keys)

	position := standby.process.LogPosition()
	standby.start()
	standby.awaitKey("late")
	require.Equal(t, standby.describeSessions(keys) == want, true)
	require.Equal(t, standby.hasReloadedSince(position), false)
	primary.expect(0, "", "archive verify "+location)
	restored := newSite(t, restoreToNewStore(t, binaries, location), nil)
	require.Equal(t, restored.describeSessions(keys) == want, true)

	standby.dropKey(keys[0])
	renewAll()
	require.NoError(t, primary.set("reloaded"))
	want = primary.describeSessions(keys)
	require.Eventually(t, "the reload", func() bool { return standby.hasReloadedSince(position) && standby.has("reloaded") })
	require.Equal(t, standby.describeSessions(keys) == want, true)

	require.NoError(t, primary.db.FlushAll(ctx).Err())
	primary.expect(0, "undoing the flush", "restore --missing --before-flush "+location)
	require.Equal(t, primary.describeSessions(keys) == want, true)
}
