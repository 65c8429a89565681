package archive

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/embed"
	"github.com/distributedstorage/ds/internal/kv/changes"
	"github.com/distributedstorage/ds/internal/kv/delta"
	"github.com/distributedstorage/ds/internal/test/draw"
	"github.com/distributedstorage/ds/internal/test/require"
)

const farExpiry = 3 * scriptStart

// A standby lags by up to more segments than it downloads at once, with flushes and new bases among them. After each
// poll, the standby and a restore of the newest point have the model's keys.
func TestLaggingStandbyMatchesAMap(t *testing.T) {
	t.Parallel()
	s, standby := newFollowedScript(t, 1), newAppliedStore(t, embed.RouterConfig{})
	standby.becomeStandby()
	random, want := rand.New(rand.NewPCG(1, 0)), map[string]*record{}
	for range require.Seeds(t, 12) {
		for range draw.Burst(random, parallelDownloads) {
			s.drawPoint(random, want)
		}
		require.NoError(t, standby.follow(s))
		require.Equal(t, standby.reply("DBSIZE"), fmt.Sprint(len(want)))
		var names []string
		for _, key := range slices.Sorted(maps.Keys(want)) {
			require.Equal(t, standby.reply("GET", key) == string(want[key].value), true)
			require.Equal(t, standby.reply("PTTL", key) == "-1", want[key].Head.Expiry == 0)
			names = append(names, "0:"+key)
		}
		require.Equal(t, listKeys(t, latest(t, s)), strings.Join(names, " "))
	}
}

// drawPoint adds a restore point with at most one change, and makes that change to the model.
func (s *script) drawPoint(random *rand.Rand, model map[string]*record) {
	key, flags := string(rune('a'+random.IntN(8))), changes.Complete
	switch random.IntN(16) {
	case 0: // the store is idle
	case 1:
		s.flush(0)
		clear(model)
	case 2: // the key is deleted during a gap
		s.cut(changes.Opens | changes.BeginsBase)
		delete(model, key)
		for _, kept := range slices.Sorted(maps.Keys(model)) {
			s.add(model[kept])
		}
		flags |= changes.EndsBase
	case 3, 4, 5:
		s.addTombstones(0, key)
		delete(model, key)
	case 6, 7, 8, 9:
		if old := model[key]; old != nil && old.Head.Length >= delta.MinValue && old.Head.Length <= delta.MaxValue {
			model[key] = s.renew(old, farExpiry*random.Int64N(2))
		}
	default:
		size := []int{0, 1, 100, delta.MinValue, cursorBytes + 1}[random.IntN(5)]
		if random.IntN(30) == 0 {
			size = largeBytes + 1
		}
		model[key] = s.setRandom(0, key, size, farExpiry*random.Int64N(2))
	}
	s.cut(flags)
}
