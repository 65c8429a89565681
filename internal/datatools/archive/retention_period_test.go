package archive

import (
	"testing"
	"time"

	"github.com/distributedstorage/ds/internal/kv/changes"
	"github.com/distributedstorage/ds/internal/test/require"
)

func TestResolveRetention(t *testing.T) {
	const now, short, long = scriptStart, time.Hour, 2 * defaultKeep
	pending := retention{short, long, now - 1}
	for name, c := range map[string]struct {
		recorded *retention
		keep     Keep
		want     retention
	}{
		"inherited":            {&retention{Period: long}, Keep{}, retention{Period: long}},
		"forever is inherited": {&retention{}, Keep{}, retention{}},
		"longer":               {&retention{Period: short}, Keep{Period: new(long)}, retention{Period: long}},
		"shorter":              {&retention{Period: long}, Keep{Period: new(short)}, retention{short, long, now}},
		"shorter again":        {&pending, Keep{Period: new(short / 2)}, retention{short / 2, long, now}},
		"restarted":            {&pending, Keep{Period: new(short)}, pending},
		"taken back":           {&pending, Keep{Period: new(long)}, retention{Period: long}},
		"forced":               {&pending, Keep{Period: new(short), Force: true}, retention{Period: short}},
		"not recorded":         {nil, Keep{}, retention{defaultKeep, 0, now}},
		"no default is forced": {nil, Keep{Force: true}, retention{defaultKeep, 0, now}},
	} {
		got := c.keep.resolve(&header{Mark: Mark{Segment: 1}, Retention: c.recorded}, now)
		if got != c.want {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
	require.Equal(t, Keep{}.resolve(new(header), now), retention{Period: defaultKeep})
}

func TestShorterRetentionAppliesADayLater(t *testing.T) {
	s := newScript(t)
	findFirstAfter := func(millis int64) int64 {
		s.next.Time += millis
		s.point()
		require.NoError(t, s.newArchiver().applyRetention(t.Context(), open(t, s)))
		return open(t, s).first
	}
	s.writer.keep = Keep{Period: new(10 * defaultKeep)}
	s.cut(changes.Complete | changes.BeginsBase)
	s.cut(changes.Complete | changes.EndsBase)
	s.writer.keep = Keep{}
	require.Equal(t, findFirstAfter(30*dayMillis), 1)
	s.writer.keep = Keep{Period: new(time.Hour)}
	s.clock = s.point().Time()
	require.Equal(t, findFirstAfter(dayMillis/2), 1)
	require.Equal(t, findFirstAfter(dayMillis/2), 1) // the storage's clock disagrees
	s.clock = time.Time{}
	require.Equal(t, findFirstAfter(0), 4)
}
