//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/distributedstorage/ds/internal/test/history"
	"github.com/distributedstorage/ds/internal/test/load"
)

// measureRestarts measures the effect of graceful restarts on go-redis clients with default settings, at
// 300 requests per second.
func measureRestarts(ctx context.Context, s *faultRig) error {
	recorder := history.NewRecorder()
	o := load.Options{Address: s.Direct, Workers: 10, Rate: 30, HotKeys: loadKeys, Databases: 1, MaxValue: s.value, Retry: true}
	stop := load.Background(ctx, func(ctx context.Context) { load.Run(ctx, o, recorder) })
	defer stop()
	moments := []int64{recorder.Now()}
	next := func() { moments = append(moments, recorder.Now()) }
	if err := sleep(ctx, 2*time.Second); err != nil {
		return err
	}
	next()
	for _, server := range s.Servers {
		if err := errors.Join(server.Stop(), server.Start(), s.awaitInSync(ctx)); err != nil {
			return err
		}
	}
	next()
	closed, open, err := s.restartRouter(ctx, recorder)
	if err := errors.Join(err, s.awaitInSync(ctx), sleep(ctx, time.Second)); err != nil {
		return err
	}
	next()
	stop()
	ops := recorder.Operations()
	for i, label := range []string{
		"undisturbed", "rolling server restart", fmt.Sprint("router restart, port closed for ", (open - closed).Round(time.Millisecond)),
	} {
		fmt.Printf("%s: %s\n", label, describeDisruption(ops, moments[i], moments[i+1]))
	}
	if late := lastErrorTime(ops) - open; late > 0 {
		return fmt.Errorf("clients got errors until %s after the router's port was open again", late)
	}
	return nil
}

// restartRouter restarts the router gracefully, and returns when its client port closed and reopened.
func (s *faultRig) restartRouter(ctx context.Context, clock *history.Recorder) (closed, open time.Duration, err error) {
	stopped := make(chan error, 1)
	go func() { stopped <- s.Router.Stop() }()
	for isListening(s.Direct) && err == nil {
		err = sleep(ctx, time.Millisecond)
	}
	closed = time.Duration(clock.Now())
	err = errors.Join(err, <-stopped, s.StartRouter(ctx))
	return closed, time.Duration(clock.Now()), err
}

// isListening reports whether clients can connect.
func isListening(address string) bool {
	conn, err := net.Dial("tcp", address)
	if err == nil {
		conn.Close()
	}
	return err == nil
}

// describeDisruption summarizes the errors and delays that clients saw in an interval.
func describeDisruption(ops []history.Operation, from, to int64) string {
	var longest int64
	count, faults, answers := 0, map[string]int{}, []int64{from, to}
	for _, op := range ops {
		if op.Return < from || op.Return >= to {
			continue
		}
		count++
		longest = max(longest, op.Return-op.Invoke)
		if op.Outcome == history.OK {
			answers = append(answers, op.Return)
		} else {
			faults[op.Fault]++
		}
	}
	slices.Sort(answers)
	var gap int64
	for i, at := range answers[1:] {
		gap = max(gap, at-answers[i])
	}
	return fmt.Sprintf("%.0f requests/s, errors %v, longest gap %s, longest request %s", float64(count)/time.Duration(to-from).Seconds(),
		faults, time.Duration(gap).Round(time.Millisecond), time.Duration(longest).Round(10*time.Microsecond))
}

func lastErrorTime(ops []history.Operation) (at time.Duration) {
	for _, op := range ops {
		if op.Outcome != history.OK {
			at = max(at, time.Duration(op.Return))
		}
	}
	return at
}
