package cadence

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/distributedstorage/ds/internal/test/require"
)

func TestTasksShareTheirMoments(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		origin = time.Now()
		<-time.After(100 * time.Millisecond)
		slow := After(time.Second)
		<-time.After(700 * time.Millisecond)
		fast := After(250 * time.Millisecond)
		require.Equal(t, (<-fast).Sub(origin), time.Second)
		require.Equal(t, (<-slow).Sub(origin), time.Second)
		require.Equal(t, Until(time.Second), time.Second)
	})
}
