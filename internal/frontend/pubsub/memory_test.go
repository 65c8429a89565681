package pubsub

import (
	"fmt"
	"testing"

	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/test/allocs"
	"github.com/distributedstorage/ds/internal/test/require"
)

// unshrunkBytes allows for two maps that are too small for kv.DeleteEntry to rebuild them.
const unshrunkBytes = 3 << 19

func TestSubscriptionsUseWhatTheyCount(t *testing.T) {
	for n := 20_000; n <= 70_000; n += n / 4 {
		before, b := allocs.Live(), New(0, func(step.ConnID, *Message) bool { return true })
		name := func(i int) string { return fmt.Sprintf("channel:%012d", i) }
		expectCounted := func() {
			t.Helper()
			used := int(allocs.Live() - before)
			if counted := b.SubscriptionMemory(); used > counted+counted/8+unshrunkBytes {
				t.Errorf("%d of %d subscriptions use %d bytes, and count %d", b.NumActive(Channel), n, used, counted)
			}
		}
		for i := range n {
			b.Subscribe(1, Channel, name(i))
		}
		expectCounted()
		for i := 1; i < n; i++ {
			b.Unsubscribe(1, Channel, name(i))
		}
		expectCounted()
		require.Equal(t, b.Publish(Channel, []byte(name(0)), nil), 1)
	}
}
