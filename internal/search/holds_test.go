package search

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/distributedstorage/ds/internal/test/require"
)

func TestOnlyASearchThatIsBehindAsksForAHold(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := newFakeStore(1)
		store.latency = time.Millisecond
		r := startRig(t, store)
		r.create("a")
		r.create("b")
		r.expectCount("a", 0)
		require.Equal(t, r.held.Load(), nil)

		store.locked(func() { store.readDelay = 3 * waitTick })
		store.set("a0", &record{fields: map[string]string{"t": "x"}, paged: true})
		answered := make(chan struct{})
		go func() {
			defer close(answered)
			r.expectCount("a", 1)
		}()
		pass(waitTick / 2)
		require.Equal(t, r.held.Load(), nil)
		pass(waitTick)
		require.Equal(t, fmt.Sprint(*r.held.Load()), "[a]")
		<-answered
		synctest.Wait()
		require.Equal(t, len(*r.held.Load()), 0)
	})
}
