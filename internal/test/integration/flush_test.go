package integration

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/distributedstorage/ds/internal/test/require"
	"github.com/distributedstorage/ds/internal/test/testbed"
)

// spareDB is a database that the background load does not use.
const spareDB = 2

func TestFlushWhileReplicasAreDown(t *testing.T) {
	runScenario(t, func(s *scenario) {
		db := s.connect(spareDB)
		set := func(when string) {
			for i := range 60 {
				require.NoError(s.T, db.Set(s.ctx, fmt.Sprintf("%s-%d", when, i), when, 0).Err())
			}
		}
		set("before")
		s.Servers[0].Kill()
		set("owed")
		s.Servers[1].Kill()
		set("buffered")
		require.NoError(s.T, db.FlushDB(s.ctx).Err())
		set("after")
		s.Router.Kill()
		s.startRouter()
		s.start(0)
		s.awaitState(0, "in-sync")
		s.awaitProgress()
		s.start(1)
		s.awaitInSync()
		for _, when := range []string{"before", "owed", "buffered", "after"} {
			for i := range 60 {
				key := fmt.Sprintf("%s-%d", when, i)
				got, err := s.read(db, key)
				if when == "after" && got != "after" || when != "after" && !errors.Is(err, redis.Nil) {
					s.Errorf("%s reads %q, %v", key, got, err)
				}
			}
		}
	})
}

// read retries a GET until it returns a value or nil.
func (s *scenario) read(db *redis.Client, key string) (value string, err error) {
	s.Helper()
	s.until(key+" is readable", func(ctx context.Context) (bool, string) {
		value, err = db.Get(ctx, key).Result()
		return err == nil || errors.Is(err, redis.Nil), fmt.Sprint(err)
	})
	return value, err
}

// TestExpiryRacesKills checks that a key once seen as expired stays expired, whichever replica responds.
func TestExpiryRacesKills(t *testing.T) {
	runScenario(t, func(s *scenario) {
		db := s.connect(spareDB)
		for round := range 6 {
			key := func(i int) string { return fmt.Sprintf("short-%d-%d", round, i) }
			for i := range 30 {
				require.NoError(s.T, db.Set(s.ctx, key(i), "x", time.Duration(1+20*i)*time.Millisecond).Err())
			}
			victim := round % testbed.Servers
			s.Servers[victim].Kill()
			for i := range 30 {
				s.awaitExpiry(db, key(i))
			}
			s.start(victim)
			for i := range 30 {
				s.checkStillExpired(db, key(i))
			}
			s.awaitInSync()
			for i := range 30 {
				s.checkStillExpired(db, key(i))
			}
		}
	})
}

// awaitExpiry reads a key until it is gone.
func (s *scenario) awaitExpiry(db *redis.Client, key string) {
	s.Helper()
	s.until(key+" expires", func(ctx context.Context) (bool, string) {
		reply := db.Get(ctx, key)
		return reply.Err() == redis.Nil, reply.String()
	})
}

func (s *scenario) checkStillExpired(db *redis.Client, key string) {
	s.Helper()
	if got, err := db.Get(s.ctx, key).Result(); err == nil {
		s.Errorf("%s reads %q after it had expired", key, got)
	}
}
