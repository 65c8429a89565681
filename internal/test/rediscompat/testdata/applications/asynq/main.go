// Command asynq is an application of the asynq task queue.
package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"strings"
	"time"

	"github.com/hibiken/asynq"
)

func main() {
	db := asynq.RedisClientOpt{Addr: "127.0.0.1:" + os.Args[1], DB: 6}
	if seconds := os.Getenv("REPLY_TIMEOUT_SECONDS"); seconds != "" {
		db.ReadTimeout = must(time.ParseDuration(seconds + "s"))
	}
	if len(os.Args) > 2 {
		log.Fatal(work(db, os.Args[2]))
	}
	client := asynq.NewClient(db)
	check(client, asynq.NewInspector(db))
	fmt.Println(".")
	for in := bufio.NewScanner(os.Stdin); in.Scan(); {
		queue, job, _ := strings.Cut(in.Text(), " ")
		if _, err := client.Enqueue(asynq.NewTask("record", []byte(job)), asynq.Queue(queue)); err != nil {
			fmt.Println(err)
		} else {
			fmt.Println("ok")
		}
	}
}

func work(db asynq.RedisClientOpt, queue string) error {
	const poll = 100 * time.Millisecond
	server := asynq.NewServer(db, asynq.Config{
		Concurrency: 3, Queues: map[string]int{queue: 1}, LogLevel: asynq.ErrorLevel,
		TaskCheckInterval: poll, DelayedTaskCheckInterval: poll,
		RetryDelayFunc: func(int, error, *asynq.Task) time.Duration { return 0 },
	})
	return server.Run(asynq.HandlerFunc(func(ctx context.Context, task *asynq.Task) error {
		retries, _ := asynq.GetRetryCount(ctx)
		switch {
		case task.Type() == "record":
			fmt.Printf("done %s\n", task.Payload())
			return nil
		case task.Type() == "flaky" && retries < 2:
			return errors.New("not yet")
		}
		_, err := fmt.Fprintf(task.ResultWriter(), "%s after %d retries", task.Payload(), retries)
		return err
	}))
}

func check(client *asynq.Client, inspector *asynq.Inspector) {
	run := func(title, kind string, options ...asynq.Option) {
		options = append(options, asynq.Queue("live"), asynq.Retention(time.Hour))
		task := must(client.Enqueue(asynq.NewTask(kind, []byte("hello")), options...))
		for task.State != asynq.TaskStateCompleted && task.State != asynq.TaskStateArchived {
			time.Sleep(20 * time.Millisecond)
			task = must(inspector.GetTaskInfo("live", task.ID))
		}
		fmt.Printf("%s %v %q %q\n", title, task.State, task.Result, task.LastErr)
	}
	run("enqueue", "echo")
	run("schedule", "echo", asynq.ProcessIn(time.Second))
	run("retry", "flaky")
	run("give up", "flaky", asynq.MaxRetry(1))
	for n := range 130 {
		must(client.Enqueue(asynq.NewTask("echo", nil), asynq.Queue("idle"), asynq.TaskID(fmt.Sprintf("a task with a long name, number %03d", n))))
	}
	for range 2 {
		_, err := client.Enqueue(asynq.NewTask("once", nil), asynq.Queue("idle"), asynq.Unique(time.Hour), asynq.ProcessIn(time.Hour))
		fmt.Println("unique", err)
	}
	page := must(inspector.ListPendingTasks("idle", asynq.PageSize(2), asynq.Page(3)))
	fmt.Println("list", page[0].ID, page[1].ID, inspector.ArchiveTask("idle", page[0].ID), inspector.DeleteTask("idle", page[1].ID))
	for _, name := range []string{"live", "idle"} {
		q := must(inspector.GetQueueInfo(name))
		fmt.Println("inspect", q.Size, q.Pending, q.Scheduled, q.Archived, q.Completed, q.ProcessedTotal, q.FailedTotal, q.MemoryUsage > 0)
	}
	fmt.Println("clear", must(inspector.RunAllScheduledTasks("idle")), must(inspector.DeleteAllPendingTasks("idle")), len(must(inspector.Servers())))
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}
