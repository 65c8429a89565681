package integration

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/distributedstorage/ds/internal/test/load"
	"github.com/distributedstorage/ds/internal/test/require"
	"github.com/distributedstorage/ds/internal/test/testbed"
)

// resendingProducers send numbered messages to one stream, and each again until it is acknowledged.
type resendingProducers struct {
	stopping     atomic.Bool
	acknowledged atomic.Int64
	ids          sync.Map // of each message's entry
}

func (p *resendingProducers) produce(s *scenario, name string) {
	c := load.Client(s.Clients(), 0)
	defer c.Close()
	for n := 0; !p.stopping.Load(); n++ {
		// A kill does not always cause a repeat, so each message is also sent again after its successor.
		for _, number := range []int{n, max(0, n-1)} {
			isAcknowledged := p.send(s, c, name, fmt.Sprint(name, "/", number))
			if !isAcknowledged {
				return
			}
		}
	}
}

// send repeats a message until it is acknowledged, and reports whether it was.
func (p *resendingProducers) send(s *scenario, c *redis.Client, name, message string) bool {
	add := &redis.XAddArgs{Stream: "orders", ProducerID: name, IdempotentID: message, Values: []any{"message", message}}
	var id string
	err := testbed.Retry(s.ctx, waitTimeout, "a reply to XADD", func(ctx context.Context) (err error) {
		id, err = c.XAdd(ctx, add).Result()
		return err
	})
	if err != nil {
		s.Error(err)
		return false
	}
	firstID, isRepeat := p.ids.LoadOrStore(message, id)
	if !isRepeat {
		p.acknowledged.Add(1)
	}
	if firstID != id {
		s.Errorf("%s was acknowledged as %v, and then as %s", message, firstID, id)
	}
	return true
}

func (p *resendingProducers) awaitProgress(s *scenario) {
	goal := p.acknowledged.Load() + 200
	s.until("the producers make progress", func(context.Context) (bool, string) {
		n := p.acknowledged.Load()
		return n >= goal, fmt.Sprint(n, " of ", goal, " messages")
	})
}

func TestResentMessagesAreAddedOnce(t *testing.T) {
	t.Parallel()
	s, kills := startStore(t, binaries, 3), 3
	if *full {
		kills = 10
	}
	s.retry("the retention is set", func(ctx context.Context) error {
		s.client.XAdd(ctx, &redis.XAddArgs{Stream: "orders", ID: "0-1", Values: []any{"message", "first"}})
		return s.client.XCfgSet(ctx, &redis.XCfgSetArgs{Stream: "orders", Duration: 3600, MaxSize: 10_000}).Err()
	})
	var producers resendingProducers
	var running sync.WaitGroup
	stop := func() {
		producers.stopping.Store(true)
		running.Wait()
	}
	defer stop()
	for n := range 16 {
		running.Go(func() { producers.produce(s, fmt.Sprint("producer-", n)) })
	}
	producers.awaitProgress(s)
	for range kills {
		leader := s.leader()
		leader.Kill()
		producers.awaitProgress(s)
		require.NoError(t, leader.Start())
		s.awaitLog(leader, "this router follows")
	}
	stop()

	var entries []redis.XMessage
	s.retry("the stream is read", func(ctx context.Context) (err error) {
		entries, err = s.client.XRange(ctx, "orders", "(0-1", "+").Result()
		return err
	})
	for _, entry := range entries {
		if id, _ := producers.ids.Load(entry.Values["message"]); id != entry.ID {
			t.Errorf("%v has the entry %s, but was acknowledged as %v", entry.Values, entry.ID, id)
		}
	}
	require.Equal(t, int64(len(entries)), producers.acknowledged.Load())
	t.Logf("%d messages, %d repeats", len(entries), s.client.XInfoStream(s.ctx, "orders").Val().IIDsDuplicates)
}
