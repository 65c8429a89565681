package load

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/redis/go-redis/v9"

	"github.com/distributedstorage/ds/internal/test/check"
	"github.com/distributedstorage/ds/internal/test/history"
)

const (
	queueDatabase = 10
	queueWorkers  = 3
	jobBytes      = 200
	fillBatch     = 100 // jobs or entries in one request of Prepare
)

// Queue is a job queue workload that accounts for every job. A producer pushes jobs. Workers move each to a
// processing list, and acknowledge it by removing it from there. No command is ever repeated.
type Queue struct {
	Traffic

	pushed int // jobs that the producer has sent
	done   atomic.Int64

	mu   sync.Mutex
	jobs map[string]*job // by body
}

// job is what the clients have seen of one job.
type job struct {
	sent       bool            // the producer has sent it
	push       history.Outcome // if sent
	deliveries int             // moves that returned it
	removed    int64           // copies that acknowledgements have removed
	missed     bool            // an acknowledgement did not find it
	maybeGone  bool            // the outcome of an acknowledgement is unknown
}

func (q *Queue) waitingKey() string    { return q.Prefix + "jobs" }
func (q *Queue) processingKey() string { return q.Prefix + "processing" }

// record updates a job's state.
func (q *Queue) record(body string, update func(*job)) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.jobs == nil {
		q.jobs = map[string]*job{}
	}
	if q.jobs[body] == nil {
		q.jobs[body] = &job{}
	}
	update(q.jobs[body])
}

// Prepare pushes the backlog.
func (q *Queue) Prepare(ctx context.Context, address string) (err error) {
	client := PatientClient(address, queueDatabase)
	defer client.Close()
	for n := 0; n < q.Backlog && err == nil; n += fillBatch {
		err = q.push(ctx, client, fillBatch)
	}
	return err
}

// push sends n jobs in one command.
func (q *Queue) push(ctx context.Context, client *redis.Client, n int) error {
	var bodies []any
	for range n {
		q.pushed++
		name := fmt.Sprintf("job%d ", q.pushed)
		bodies = append(bodies, strings.Repeat(name, jobBytes/len(name)))
	}
	err := client.RPush(ctx, q.waitingKey(), bodies...).Err()
	outcome, _ := classify(err)
	for _, body := range bodies {
		q.record(body.(string), func(j *job) { j.sent, j.push = true, outcome })
	}
	return err
}

// Run runs the workers until ctx is done, and a producer at their combined rate.
func (q *Queue) Run(ctx context.Context, address string) {
	q.runClients(ctx, address, queueDatabase, queueWorkers+1, func(ctx context.Context, client *redis.Client, n, round int) {
		if n < queueWorkers {
			q.work(ctx, client, round)
		} else {
			_ = q.push(ctx, client, queueWorkers) // the jobs record the outcome
		}
	})
}

// work takes one job and acknowledges it. After an error, the job may stay in the processing list.
func (q *Queue) work(ctx context.Context, client *redis.Client, round int) {
	move := []any{"LMOVE", q.waitingKey(), q.processingKey(), "LEFT", "RIGHT"}
	if round%2 == 1 {
		move = append(move, "0.1")
		move[0] = "BLMOVE"
	}
	body, err := client.Do(ctx, move...).Text()
	if err != nil {
		return
	}
	removed, err := client.LRem(ctx, q.processingKey(), 0, body).Result()
	outcome, _ := classify(err)
	q.done.Add(removed)
	q.record(body, func(j *job) {
		j.deliveries++
		j.removed += removed
		j.missed = j.missed || err == nil && removed == 0
		j.maybeGone = j.maybeGone || outcome == history.Unknown
	})
}

// Completed returns the number of jobs that were acknowledged.
func (q *Queue) Completed() int64 { return q.done.Load() }

// Check reads both lists, and returns a finding for each job that was lost, doubled or invented.
func (q *Queue) Check(ctx context.Context, address string) ([]check.Finding, error) {
	client := PatientClient(address, queueDatabase)
	defer client.Close()
	var waiting, processing *redis.StringSliceCmd
	_, err := client.TxPipelined(ctx, func(p redis.Pipeliner) error {
		waiting, processing = p.LRange(ctx, q.waitingKey(), 0, -1), p.LRange(ctx, q.processingKey(), 0, -1)
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("reading the queue: %w", err)
	}
	return q.account(waiting.Val(), processing.Val()), nil
}

// account compares the final lists with what the clients have seen.
func (q *Queue) account(waiting, processing []string) (findings []check.Finding) {
	stored, waits := map[string]int64{}, map[string]bool{}
	for i, body := range slices.Concat(waiting, processing) {
		stored[body]++
		waits[body] = waits[body] || i < len(waiting)
		q.record(body, func(*job) {})
	}
	for _, body := range slices.Sorted(maps.Keys(q.jobs)) {
		if rule, reason := q.jobs[body].judge(stored[body], waits[body]); reason != "" {
			name, _, _ := strings.Cut(body, " ")
			findings = append(findings, check.Finding{Rule: rule, Key: q.waitingKey() + " " + name, Reason: reason})
		}
	}
	return findings
}

// judge returns the rule that a job violates and the reason, or "". stored is the number of its copies in
// both lists, and waits says whether it is in the first.
func (j *job) judge(stored int64, waits bool) (check.Rule, string) {
	switch copies := stored + j.removed; {
	case !j.sent:
		return check.NoGhost, "the job was never pushed"
	case j.push == history.Failed && (copies > 0 || j.deliveries > 0):
		return check.NoGhost, "the job exists, although its push was refused"
	case copies > 1, j.deliveries > 1, j.deliveries > 0 && waits:
		return check.Fresh, fmt.Sprintf("the job is doubled: delivered %d times, removed %d times, stored %d times", j.deliveries, j.removed, stored)
	case j.missed:
		return check.NoLoss, "the job was delivered, but was not in the processing list"
	case copies == 0 && !j.maybeGone && (j.push == history.OK || j.deliveries > 0):
		return check.NoLoss, "the job is in no list, and was never acknowledged"
	}
	return "", ""
}
