package e2e

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/distributedstorage/ds/internal/test/require"
	"github.com/distributedstorage/ds/internal/test/testbed"
)

// applicationsDir has programs that use job queues unmodified. Package rediscompat describes their protocol.
const applicationsDir = "../internal/test/rediscompat/testdata/applications"

// The databases of those programs.
const sidekiqDB, asynqDB = 4, 6

// jobQueue runs the client and the workers of one of those programs.
type jobQueue struct {
	t       *testing.T
	program []string // with the port

	client struct {
		sync.Mutex
		in   io.Writer
		out  *bufio.Scanner
		jobs []string // acknowledged
	}
	workers struct {
		sync.Mutex
		runs map[string]int // by job
	}
}

func needSidekiq(t *testing.T) {
	err := command(waitTimeout, "/usr/bin/ruby", "-e", "gem 'sidekiq'")
	if err != nil && os.Getenv("CI") != "true" {
		t.Skip("skipped: the package ruby-sidekiq is missing")
	}
	require.NoError(t, err)
}

func buildAsynq(t *testing.T) string {
	path := filepath.Join(t.TempDir(), "asynq")
	require.NoError(t, command(4*waitTimeout, "env", "CGO_ENABLED=0", "go", "build", "-C", applicationsDir+"/asynq", "-buildvcs=false", "-o", path, "."))
	return path
}

// startJobQueue starts a client, and a worker for the queue "live".
func startJobQueue(t *testing.T, program ...string) *jobQueue {
	q := &jobQueue{t: t, program: program}
	q.workers.runs = map[string]int{}
	q.startWorker("live")
	in, out := q.start()
	q.client.in, q.client.out = in, bufio.NewScanner(timedPipe{out})
	return q
}

func (q *jobQueue) start(args ...string) (io.Writer, io.ReadCloser) {
	ctx, cancel := context.WithCancel(q.t.Context())
	cmd := exec.CommandContext(ctx, q.program[0], slices.Concat(q.program[1:], args)...)
	cmd.Dir, cmd.Stderr = applicationsDir, q.t.Output()
	// After their default timeouts of 3 and 5 s the libraries send a command again, which can repeat a job.
	cmd.Env = append(os.Environ(), fmt.Sprint("REPLY_TIMEOUT_SECONDS=", waitTimeout.Seconds()))
	in, err := cmd.StdinPipe()
	require.NoError(q.t, err)
	out, err := cmd.StdoutPipe()
	require.NoError(q.t, err)
	require.NoError(q.t, cmd.Start())
	q.t.Cleanup(func() {
		cancel()
		_ = cmd.Wait()
	})
	return in, out
}

// timedPipe closes a program's output if a read waits for longer than the program waits for two replies.
type timedPipe struct{ io.ReadCloser }

func (p timedPipe) Read(b []byte) (int, error) {
	ctx, cancel := testbed.WithTimeout(context.Background(), 2*waitTimeout)
	defer cancel()
	disarm := context.AfterFunc(ctx, func() { p.Close() })
	defer disarm()
	return p.ReadCloser.Read(b)
}

func (q *jobQueue) startWorker(queue string) {
	_, pipe := q.start(queue)
	out := bufio.NewScanner(pipe)
	go func() {
		for out.Scan() {
			q.workers.Lock()
			q.workers.runs[strings.TrimPrefix(out.Text(), "done ")]++
			q.workers.Unlock()
		}
	}()
}

// awaitClient waits until the client takes jobs.
func (q *jobQueue) awaitClient() {
	for q.client.out.Scan() {
		if q.client.out.Text() == "." {
			return
		}
	}
	q.t.Fatalf("%v has ended", q.program)
}

func (q *jobQueue) enqueue(queue string, jobs int) error {
	for range jobs {
		if _, err := q.enqueueNext(queue); err != nil {
			return err
		}
	}
	return nil
}

// enqueueNext enqueues one job, and returns its name.
func (q *jobQueue) enqueueNext(queue string) (job string, err error) {
	c := &q.client
	c.Lock()
	defer c.Unlock()
	job = fmt.Sprint(queue, "/", len(c.jobs))
	fmt.Fprintln(c.in, queue, job)
	if !c.out.Scan() || c.out.Text() != "ok" {
		return "", fmt.Errorf("%v did not enqueue %s: %q", q.program, job, c.out.Text())
	}
	c.jobs = append(c.jobs, job)
	return job, nil
}

// countRuns returns how often a job has run.
func (q *jobQueue) countRuns(job string) int {
	q.workers.Lock()
	defer q.workers.Unlock()
	return q.workers.runs[job]
}

// awaitDoneOnce waits until each job of a queue has run exactly once. The client must be idle.
func (q *jobQueue) awaitDoneOnce(queue string) {
	require.NoError(q.t, testbed.Retry(q.t.Context(), waitTimeout, "all jobs are done", func(context.Context) error {
		for _, job := range q.client.jobs {
			runs := q.countRuns(job)
			if strings.HasPrefix(job, queue+"/") && runs != 1 {
				return fmt.Errorf("%v has run %s %d times", q.program, job, runs)
			}
		}
		return nil
	}))
}
