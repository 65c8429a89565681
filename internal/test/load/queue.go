package load

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/distributedstorage/ds/internal/test/check"
	"github.com/distributedstorage/ds/internal/test/history"
)

const (
	queueDatabase = 10
	queueWorkers  = 3
	// queueBacklog is the number of jobs that are pushed first. They fill about a hundred pages.
	queueBacklog = 2000
	jobBytes     = 200
	// jobPause is the time between two jobs of a worker. The producer pushes at the workers' combined rate.
	jobPause = 50 * time.Millisecond
)

// Queue is a job queue workload that accounts for every job. A producer pushes jobs. Workers move each to a
// processing list, and acknowledge it by removing it from there. No command is ever repeated.
type Queue struct {
	Address string
	Prefix  string // of its keys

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

// Fill pushes the backlog. The store must be healthy.
func (q *Queue) Fill(ctx context.Context) error {
	client := Client(q.Address, queueDatabase)
	defer client.Close()
	const batch = 100
	for first := 0; first < queueBacklog; first += batch {
		if err := q.push(ctx, client, first, batch); err != nil {
			return fmt.Errorf("filling the queue: %w", err)
		}
	}
	return nil
}

// push sends n jobs in one command, numbered from first.
func (q *Queue) push(ctx context.Context, client *redis.Client, first, n int) error {
	var bodies []any
	for number := first; number < first+n; number++ {
		name := fmt.Sprintf("job%d ", number)
		bodies = append(bodies, strings.Repeat(name, jobBytes/len(name)))
	}
	err := client.RPush(ctx, q.waitingKey(), bodies...).Err()
	outcome, _ := classify(err)
	for _, body := range bodies {
		q.record(body.(string), func(j *job) { j.sent, j.push = true, outcome })
	}
	return err
}

// Run runs the producer and the workers until ctx is done. Their last commands run to their end.
func (q *Queue) Run(ctx context.Context) {
	var clients sync.WaitGroup
	repeat := func(do func(ctx context.Context, client *redis.Client, round int)) {
		client := Client(q.Address, queueDatabase)
		defer client.Close()
		for round := 0; Sleep(ctx, jobPause); round++ {
			do(context.WithoutCancel(ctx), client, round)
		}
	}
	for range queueWorkers {
		clients.Go(func() { repeat(q.work) })
	}
	repeat(func(ctx context.Context, client *redis.Client, round int) {
		_ = q.push(ctx, client, queueBacklog+round*queueWorkers, queueWorkers) // the jobs record the outcome
	})
	clients.Wait()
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
	q.record(body, func(j *job) {
		j.deliveries++
		j.removed += removed
		j.missed = j.missed || err == nil && removed == 0
		j.maybeGone = j.maybeGone || outcome == history.Unknown
	})
}

// Check reads both lists from a healed store, after Run has returned. It returns the number of jobs that were
// acknowledged, and a finding for each job that was lost, doubled or invented.
func (q *Queue) Check(ctx context.Context) (done int, findings []check.Finding, err error) {
	client := Client(q.Address, queueDatabase)
	defer client.Close()
	var waiting, processing *redis.StringSliceCmd
	_, err = client.TxPipelined(ctx, func(p redis.Pipeliner) error {
		waiting, processing = p.LRange(ctx, q.waitingKey(), 0, -1), p.LRange(ctx, q.processingKey(), 0, -1)
		return nil
	})
	if err != nil {
		return 0, nil, fmt.Errorf("reading the queue: %w", err)
	}
	if done, findings = q.account(waiting.Val(), processing.Val()); done == 0 {
		err = errors.New("no job of the queue was acknowledged")
	}
	return done, findings, err
}

// account compares the final lists with what the clients have seen.
func (q *Queue) account(waiting, processing []string) (done int, findings []check.Finding) {
	stored, waits := map[string]int64{}, map[string]bool{}
	for i, body := range slices.Concat(waiting, processing) {
		stored[body]++
		waits[body] = waits[body] || i < len(waiting)
		q.record(body, func(*job) {})
	}
	for _, body := range slices.Sorted(maps.Keys(q.jobs)) {
		j := q.jobs[body]
		if j.removed > 0 {
			done++
		}
		if rule, reason := j.judge(stored[body], waits[body]); reason != "" {
			name, _, _ := strings.Cut(body, " ")
			findings = append(findings, check.Finding{Rule: rule, Key: q.waitingKey() + " " + name, Reason: reason})
		}
	}
	return done, findings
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
