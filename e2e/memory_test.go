package e2e

import (
	"bytes"
	"fmt"
	"sync"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/distributedstorage/ds/chaos/schedule"
	"github.com/distributedstorage/ds/internal/test/require"
)

// Many clients write and read values of the default maximum size (--max-value), also while a server is down
// and the router must keep them on disk. No container may exceed its memory limit from docker-compose.yml.
//
// The test runs alone, because it saturates two cores and the disk. Beside other tests, the router and all
// servers can stall for longer than --away-after, and a write then rightly fails with UNKNOWN.
//
//test:full
func TestLongestValues(t *testing.T) {
	needDocker(t)
	s := compose(t)
	const length, clients = 32 << 20, 16
	patient := redis.NewClient(&redis.Options{Addr: s.Clients, PoolSize: clients, ReadTimeout: -1})
	defer patient.Close()
	if err := patient.RPush(s.ctx, "longer", make([]byte, length+1)).Err(); err == nil {
		t.Errorf("%d bytes is not the default maximum value size", length)
	}
	round := func(fill byte) {
		value := bytes.Repeat([]byte{fill}, length)
		var all sync.WaitGroup
		for n := range clients {
			all.Go(func() {
				key := fmt.Sprintf("long-%d", n)
				if err := patient.Set(s.ctx, key, value, 0).Err(); err != nil {
					t.Errorf("SET %s: %v", key, err)
				}
				if got, err := patient.Get(s.ctx, key).Bytes(); err != nil || !bytes.Equal(got, value) {
					t.Errorf("GET %s: %d bytes, %v", key, len(got), err)
				}
			})
		}
		all.Wait()
	}
	round('a')
	s.takeDown(s.Kill, 1)
	round('b')
	round('c') // the journal must replace the earlier values
	require.NoError(t, s.Start(s.ctx, schedule.Server(1)))
	s.converged()
	s.expectNoneDied()
}
