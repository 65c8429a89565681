package rediscompat

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/distributedstorage/ds/internal/test/load"
	"github.com/distributedstorage/ds/internal/test/require"
)

// replay is what a library sends for one element, according to its source. Each line of a stage is the name of a
// connection, and a command. The words QUEUE, JOB, LUA and SHA stand for the key, the element and the script.
// Pops that find nothing have a shorter timeout than in the library.
type replay struct {
	name, queue, element, script string

	fetch   string // enqueues the element, and pops it; the worker then goes on up to its receipt
	receipt string // follows fetch in a worker that keeps running
	exit    string // follows fetch in a worker that finishes the job and exits; its connections then close

	closeConfirms bool // a close after fetch is all that the library's exit shows
}

const (
	sidekiqJob = `{"retry":true,"queue":"default","class":"InvoiceJob","args":[42,"eur"],"jid":"5c1f0a9be37d4426a80b19fe",` +
		`"created_at":1799160000125,"enqueued_at":1799160000126}`
	sidekiqScript = `local key, now = KEYS[1], ARGV[1]
local jobs = redis.call("zrange", key, "-inf", now, "byscore", "limit", 0, 1)
if jobs[1] then
  redis.call("zrem", key, jobs[1])
  return jobs[1]
end
`
	sidekiqSignOff = `
		internal SREM processes host:7:5e1f
		internal UNLINK host:7:5e1f:work`
	sidekiqMove = `
		scheduler MULTI
		scheduler SADD queues default
		scheduler LPUSH queue:default JOB
		scheduler EXEC`

	kombuTag        = "d94f7a20-3b1e-4c68-8e05-6a7c2f91b3d8"
	kombuProperties = `"properties": {"correlation_id": "0b6e1c52", "delivery_mode": 2, "delivery_info": {"exchange": "", ` +
		`"routing_key": "celery"}, "priority": 0, "body_encoding": "base64", "delivery_tag": "` + kombuTag + `"}}`
	kombuBody   = `{"body": "W1s0Ml0sIHt9LCB7fV0=", "content-encoding": "utf-8", "content-type": "application/json", `
	kombuTask   = kombuBody + `"headers": {"lang": "py", "task": "shop.invoice", "id": "0b6e1c52", "eta": null}, ` + kombuProperties
	kombuResult = kombuBody + `"headers": {}, ` + kombuProperties
	kombuTaskV1 = kombuBody + `"headers": {}, "properties": {"correlation_id": "0b6e1c52", "reply_to": "5e1f0b6e", ` +
		`"delivery_tag": "` + kombuTag + `"}}`

	hueyID   = "7e2a9c14-93d0-4b7e-8f21-4f35a1c860bd"
	hueyTask = "\x80\x05\x95\x1f\x00\x8c\rhuey.registry\x94\x8c\x07Message\x94\x93\x94(\x8c$" + hueyID + "\x94."
	// A worker asks whether its task is revoked.
	hueyCheck  = "HMGET huey.results.shop r:" + hueyID + " rt:shop.invoice"
	hueyScript = `local unix_ts = tonumber(ARGV[1])
local res = redis.call('zrangebyscore', KEYS[1], '-inf', unix_ts)
if #res and redis.call('zremrangebyscore', KEYS[1], '-inf', unix_ts) == #res then
    return res
end`

	rqExecution = "93d05b7e6f214f35a1c860bd7e2a9c14"
	rqEnqueue   = `
		producer MULTI
		producer SADD rq:queues QUEUE
		producer HSET rq:job:order-7 status queued
		producer RPUSH QUEUE JOB
		producer EXEC
		parent HSET rq:worker:w state idle
		parent EXPIRE rq:worker:w 480`
	rqLoad = `
		parent HGETALL rq:job:order-7
		parent HSET rq:worker:w last_heartbeat 2027-01-05T10:00:00Z`
	rqRecord = `
		parent MULTI
		parent HSET rq:execution:order-7:` + rqExecution + ` created_at 1799160000
		parent ZADD rq:executions:order-7 1799160090 ` + rqExecution + `
		parent ZADD rq:wip:default 1799160090 order-7:` + rqExecution + `
		parent EXEC`
	rqExit = rqRecord + `
		child MULTI
		child ZADD rq:finished:default 1799160500 JOB
		child ZREM rq:wip:default order-7:` + rqExecution + `
		child EXEC
		parent MULTI
		parent SREM rq:workers rq:worker:w
		parent HSET rq:worker:w death 2027-01-05T10:00:01Z
		parent EXEC`
)

var replayedJobs = []replay{
	{
		name: "Sidekiq 8", queue: "queue:default", element: sidekiqJob,
		fetch: `
			producer SADD queues default
			producer LPUSH QUEUE JOB
			internal SADD processes host:7:5e1f
			thread BRPOP queue:critical QUEUE 2`,
		receipt: `thread BRPOP queue:critical QUEUE 0.01`,
		exit:    sidekiqSignOff,
	},
	replaySidekiqScheduler("schedule"),
	replaySidekiqScheduler("retry"),
	replayKombu("kombu 5.6", "", "celery", kombuTask),
	replayKombu("kombu 5.6 with a prefix and a priority", "shop:", "reports\x06\x163", kombuTask),
	replayKombu("Celery's task protocol 1", "", "celery", kombuTaskV1),
	{
		name: "RQ 2", queue: rqQueue, element: "order-7",
		fetch: rqEnqueue + `
			parent BLPOP rq:queue:high QUEUE 405` + rqLoad,
		receipt: rqRecord,
		exit:    rqExit,
	},
	{
		name: "RQ 2 with --burst", queue: rqQueue, element: "order-7",
		fetch: rqEnqueue + `
			parent LPOP rq:queue:high
			parent LPOP QUEUE` + rqLoad,
		receipt: rqRecord + `
			parent LPOP rq:queue:high`,
		exit: rqExit,
	},
	{
		name: "RQ's Queue.pop_job_id", queue: rqQueue, element: "order-7", closeConfirms: true,
		fetch: `
			application RPUSH QUEUE JOB
			application LPOP QUEUE`,
		receipt: `
			application RPUSH rq:queue:low JOB
			application LPOP QUEUE`,
		exit: `application LPOP QUEUE`,
	},
	replayResque("resque"),
	replayResque("shop"),
	{
		name: "php-resque, which closes before it forks", queue: "resque:queue:mail", element: `{"class":"InvoiceJob","args":[{}],"id":"5c1f"}`,
		closeConfirms: true,
		fetch: `
			producer RPUSH QUEUE JOB
			parent SADD resque:workers host:7:mail
			parent LPOP QUEUE
			parent SET resque:worker:host:7:mail JOB`,
		receipt: `parent LPOP QUEUE`,
		exit:    `child INCRBY resque:stat:processed 1`,
	},
	{
		name: "Sidekiq 6, whose job interrupts its own command", queue: "queue:default", element: sidekiqJob, closeConfirms: true,
		fetch: `
			producer LPUSH QUEUE JOB
			thread BRPOP QUEUE 2
			thread BLPOP lock 0.01`,
		receipt: `thread BRPOP QUEUE 0.01`,
		exit:    sidekiqSignOff,
	},
	replayHuey("Huey 3", "LPUSH QUEUE JOB", "BRPOP QUEUE 0.01", false),
	replayHuey("Huey 3 with priorities", "ZADD QUEUE 0 JOB", "BZPOPMIN QUEUE 0.01", false),
	replayHuey("Huey 3 with blocking=False", "LPUSH QUEUE JOB", "RPOP QUEUE", true),
	replayHuey("Huey 3 with priorities and blocking=False", "ZADD QUEUE 0 JOB", "ZPOPMIN QUEUE 1", true),
	replayHueyScheduler("Huey 3's scheduler", "thread"),
	replayHueyScheduler("Huey 3's scheduler, whose connection the pool lends to a worker", "scheduler"),
}

// replayResque includes the exit of another worker, which says nothing about the job.
func replayResque(namespace string) replay {
	fill := strings.NewReplacer("SPACE", namespace).Replace
	work := fill(`
		parent SET SPACE:worker:host:7:mail JOB
		parent DEL SPACE:worker:host:7:mail`)
	return replay{
		name: "Resque 3 in " + namespace, queue: namespace + ":queue:mail", element: `{"class":"InvoiceJob","args":[42,"eur"]}`,
		fetch: fill(`
			producer SADD SPACE:queues mail
			producer RPUSH QUEUE JOB
			parent SADD SPACE:workers host:7:mail
			parent GET SPACE:pause-all-workers
			parent LPOP QUEUE
			other SREM SPACE:workers host:8:mail`),
		receipt: work + fill(`
			parent INCRBY SPACE:stat:processed 1
			parent LPOP QUEUE`),
		exit: work + fill(`
			parent GET SPACE:worker:host:7:mail
			parent SREM SPACE:workers host:7:mail
			parent HDEL SPACE:workers:heartbeat host:7:mail`),
	}
}

// replayHuey has a task without a result, so its worker only asks whether the task is revoked.
func replayHuey(name, push, pop string, closeConfirms bool) replay {
	const work = "thread " + hueyCheck
	return replay{
		name: name, queue: "huey.redis.shop", element: hueyTask, closeConfirms: closeConfirms,
		fetch: "producer " + push + "\nthread " + pop, receipt: work + "\nthread " + pop, exit: work,
	}
}

// replayHueyScheduler has a worker that pops on the named connection, before the scheduler has pushed the task.
func replayHueyScheduler(name, workersConnection string) replay {
	return replay{
		name: name, queue: "huey.schedule.shop", element: hueyTask, script: hueyScript,
		fetch: `
			producer ZADD QUEUE 1799160000.5 JOB
			scheduler SCRIPT LOAD LUA
			scheduler EVALSHA SHA 1 QUEUE 1799160001
			` + workersConnection + ` BRPOP huey.redis.shop 0.01`,
		receipt: `
			scheduler LPUSH huey.redis.shop JOB
			scheduler EVALSHA SHA 1 QUEUE 1799160002`,
		exit: `scheduler LPUSH huey.redis.shop JOB`,
	}
}

func replaySidekiqScheduler(set string) replay {
	return replay{
		name: "Sidekiq 8's " + set, queue: set, element: sidekiqJob, script: sidekiqScript,
		fetch: `
			producer ZADD QUEUE 1799160000.5 JOB
			scheduler SCRIPT LOAD LUA
			scheduler EVALSHA SHA 1 QUEUE 1799160001`,
		receipt: sidekiqMove + `
			scheduler EVALSHA SHA 1 QUEUE 1799160001`,
		exit: sidekiqMove + sidekiqSignOff,
	}
}

func replayKombu(name, prefix, queue, task string) replay {
	fill := strings.NewReplacer("PREFIX", prefix, "TAG", kombuTag).Replace
	record := fill(`
		pooled MULTI
		pooled ZADD PREFIXunacked_index 1799160000.5 TAG
		pooled HSET PREFIXunacked TAG JOB
		pooled EXEC`)
	return replay{
		name: name, queue: prefix + queue, element: task,
		fetch: fill(`
			producer LPUSH QUEUE JOB
			popping BRPOP PREFIXother QUEUE 1`),
		receipt: record,
		exit: record + fill(`
			pooled MULTI
			pooled ZREM PREFIXunacked_index TAG
			pooled HDEL PREFIXunacked TAG
			pooled EXEC`),
	}
}

// replayedTokens resemble jobs by their keys, their commands or their elements, but must never return.
var replayedTokens = []replay{
	replayToken("a coupon", "queue:coupons", `{"id":7,"amount":5}`, "LPOP QUEUE"),
	replayToken("a coupon that quotes a job", "queue:coupons", `{"id":7,"for":`+sidekiqJob+`}`, "BRPOP QUEUE 1"),
	replayToken("a semaphore's token", "celery_slots", "1", "BRPOP QUEUE 1"),
	replayToken("a result of Celery's rpc backend", "5e1f0b6e-7a43-3d0e-9c11-52f6a8d3e7b4", kombuResult, "BRPOP QUEUE 1"),
	replayToken("a job that an operator removes", "queue:default", sidekiqJob, "RPOP QUEUE"),
	replayToken("a job that an operator removes from a namespace", "shop:queue:default", sidekiqJob, "LPOP QUEUE"),
}

func replayToken(name, key, element, pop string) replay {
	return replay{name: name, queue: key, element: element, fetch: "producer RPUSH QUEUE JOB\nholder " + pop}
}

// TestReplayedWorkers checks the libraries and versions that Debian does not package. The window is an hour, so that
// only a receipt confirms a job, however slow the machine is.
func TestReplayedWorkers(t *testing.T) {
	t.Parallel()
	run := func(name string, check func(*testing.T, *jobStore, []*replayer), flags ...string) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := startJobStore(t, "container", append(flags, "--redeliver-window", "1h", "--databases", "32")...)
			s.awaitReads(t)
			var all []*replayer
			for database, r := range slices.Concat(replayedJobs, replayedTokens) {
				all = append(all, newReplayer(t, r, s.db.Options().Addr, database))
			}
			check(t, s, all)
		})
	}
	run("crash before the receipt", func(t *testing.T, s *jobStore, all []*replayer) {
		crashAfterFetch(t, s, all)
		for n, r := range all {
			r.expectQueued(t, n < len(replayedJobs))
		}
	})
	run("redeliver no", func(t *testing.T, s *jobStore, all []*replayer) {
		crashAfterFetch(t, s, all)
		for _, r := range all {
			r.expectQueued(t, false)
		}
	}, "--redeliver", "no")
	run("crash after the receipt", checkCrashAfterReceipt)
	run("close without a receipt", checkCloseWithoutReceipt)
	run("orderly exit", checkOrderlyExit)
	run("orderly exit from declared queues", checkOrderlyExit,
		"--redeliver", "queue:*,schedule,retry,resque:queue:*,celery*,rq:queue:*", "--redeliver-on-close", "celery*,rq:queue:*")
}

func crashAfterFetch(t *testing.T, s *jobStore, all []*replayer) {
	for _, r := range all {
		r.fetchElement(t)
	}
	s.crashContainer(t)
	s.awaitDeliveries(t)
}

func checkCrashAfterReceipt(t *testing.T, s *jobStore, all []*replayer) {
	for _, r := range all {
		r.fetchElement(t)
		r.send(t, r.receipt)
	}
	// A confirmation by the next pop is durable with the next commit.
	require.NoError(t, s.db.Set(t.Context(), "next", "commit", 0).Err())
	s.crashContainer(t)
	s.awaitDeliveries(t)
	for _, r := range all {
		r.expectQueued(t, false)
	}
}

// checkCloseWithoutReceipt closes as a worker does after a timeout.
func checkCloseWithoutReceipt(t *testing.T, s *jobStore, all []*replayer) {
	for _, r := range all {
		r.fetchElement(t)
		r.close()
	}
	s.awaitDeliveries(t)
	for n, r := range all {
		r.expectQueued(t, n < len(replayedJobs) && !r.closeConfirms)
	}
}

// checkOrderlyExit ends one worker after the other, because a sign-off counts for all of them.
func checkOrderlyExit(t *testing.T, s *jobStore, all []*replayer) {
	for _, r := range all[:len(replayedJobs)] {
		r.fetchElement(t)
		r.send(t, r.exit)
		r.close()
		s.awaitDeliveries(t)
		r.expectQueued(t, false)
	}
}

// replayer sends a replay to its own database.
type replayer struct {
	replay
	address  string
	database int
	conns    map[string]*redis.Client // by name
}

func newReplayer(t *testing.T, r replay, address string, database int) *replayer {
	p := &replayer{replay: r, address: address, database: database, conns: map[string]*redis.Client{}}
	t.Cleanup(p.close)
	return p
}

// send runs the lines of a stage, and returns their replies as text.
func (r *replayer) send(t *testing.T, stage string) (replies string) {
	t.Helper()
	for line := range strings.Lines(strings.TrimSpace(stage)) {
		reply, err := r.sendLine(t, line)
		if err != nil && !errors.Is(err, redis.Nil) {
			t.Fatalf("%s: %q: %v", r.name, line, err)
		}
		replies += fmt.Sprintln(reply)
	}
	return replies
}

func (r *replayer) sendLine(t *testing.T, line string) (reply any, err error) {
	values := map[string]string{"QUEUE": r.queue, "JOB": r.element, "LUA": r.script, "SHA": redis.NewScript(r.script).Hash()}
	words := strings.Fields(line)
	if r.conns[words[0]] == nil {
		r.conns[words[0]] = load.StrictClient(r.address, r.database)
	}
	var command []any
	for _, word := range words[1:] {
		command = append(command, cmp.Or(values[word], word))
	}
	return r.conns[words[0]].Do(t.Context(), command...).Result()
}

func (r *replayer) fetchElement(t *testing.T) {
	t.Helper()
	if replies := r.send(t, r.fetch); !strings.Contains(replies, r.element) {
		t.Fatalf("%s has not popped its element: %q", r.name, replies)
	}
	r.expectQueued(t, false)
}

func (r *replayer) close() {
	for _, conn := range r.conns {
		conn.Close()
	}
	clear(r.conns)
}

// expectQueued checks that the queue has exactly the element, or else nothing.
func (r *replayer) expectQueued(t *testing.T, isQueued bool) {
	t.Helper()
	db := load.PatientClient(r.address, r.database)
	defer db.Close()
	read := db.LRange
	if db.Type(t.Context(), r.queue).Val() == "zset" {
		read = db.ZRange
	}
	got, err := read(t.Context(), r.queue, 0, -1).Result()
	require.NoError(t, err)
	var want []string
	if isQueued {
		want = []string{r.element}
	}
	if !slices.Equal(got, want) {
		t.Errorf("%s: the queue has %q, want %q", r.name, got, want)
	}
}
