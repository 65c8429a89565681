package stories

import (
	"fmt"
	"sync"
	"testing"

	"github.com/redis/go-redis/v9"
)

// The scripts of a job queue. Neither can declare the job's key, which it derives from a counter.
const (
	addJob = `local id = redis.call('incr', KEYS[1])
if redis.call('exists', 'job:' .. id) == 1 then return redis.error_reply('ERR the job exists') end
redis.call('set', 'job:' .. id, ARGV[1])
return id`
	takeJob = `local id = tonumber(redis.call('get', KEYS[2]) or 0) + 1
if id > tonumber(redis.call('get', KEYS[1]) or 0) then return false end
redis.call('set', KEYS[2], id)
return {id, redis.call('getdel', 'job:' .. id)}`
)

// TestJobQueue runs 100 producers and 10 workers while a server is killed. No script may be refused, and each
// job must be taken exactly once.
func TestJobQueue(t *testing.T) {
	t.Parallel()
	const producers, workers, each = 100, 10, 6
	store, ctx := start(t), testContext(t)
	db := redis.NewClient(&redis.Options{Addr: store.Addr(), PoolSize: producers + workers, MaxRetries: -1, ReadTimeout: -1, ContextTimeoutEnabled: true})
	defer db.Close()
	var added, taken sync.Map // by job number
	var all sync.WaitGroup
	underway := make(chan struct{}, producers)
	for p := range producers {
		all.Go(func() {
			for i := range each {
				job := fmt.Sprint(p, "/", i)
				id, err := db.Eval(ctx, addJob, []string{"last"}, job).Int64()
				if _, twice := added.LoadOrStore(id, job); err != nil || twice {
					t.Errorf("job %s gets the number %d: %v", job, id, err)
				}
				if i == 1 {
					underway <- struct{}{}
				}
			}
		})
	}
	for range workers {
		all.Go(func() {
			for left := producers * each / workers; left > 0; {
				job, err := db.Eval(ctx, takeJob, []string{"last", "done"}).Slice()
				if err == redis.Nil {
					continue
				} else if err != nil {
					t.Errorf("a worker fails: %v", err)
					return
				}
				if _, twice := taken.LoadOrStore(job[0], job[1]); twice {
					t.Errorf("job %v is taken twice", job)
				}
				left--
			}
		})
	}
	<-underway
	store.KillServer(1)
	all.Wait()
	for id, job := range added.Range {
		if got, _ := taken.Load(id); got != job {
			t.Errorf("job %v was added as %v and taken as %v", id, job, got)
		}
	}
}
