//go:build linux

// Command bench owns the measurement of the store's speed.
//
// It starts the store, Redis servers and a control on this machine, and lets clients load one after
// the other, in several rounds, each in another order. The row SET/100/P16 is values of 100 B, 16
// commands at a time. There are six parties:
//
//	redis          one redis-server; it confirms what is in memory
//	redis-replica  with a replica; clients send WAIT 1 behind what they write: it is on both disks
//	store          a router with two servers, as they are by default: likewise
//	store-relaxed  the same with --durability none --read one: it is in the memory of both
//	trio           store, with three routers
//	control        a map behind the Redis protocol, which never changes: by it machines can be compared
//
// What the columns mean:
//
//	ratio         the speed beside that of redis in the same round: the median, lowest and highest
//	p50, p99      from when a request was sent until all its commands were answered
//	CPU µs        processor time of a command, summed over the party's processes. Other programs
//	              disturb it the least, so judge a change by it first
//	memory, disk  what a key more takes, all copies together, garbage that is not collected yet included
//
// To judge a change, keep the programs from before it, and let both builds take turns:
//
//	go build -o /tmp/old/ ./services/router ./services/server
//	go run ./internal/test/bench -also old=/tmp/old -reference old -parties store -rows 'SET/100/*' -rounds 10
//
// Runs of different days are compared by their files. A difference is beyond the spread if chance alone
// makes one like it in fewer than 5 of 100 cases (U test), which takes four rounds at least:
//
//	go run ./internal/test/bench -json new.json
//	go run ./internal/test/bench compare old.json new.json
//
// With -skew 1.1 some keys are drawn far more often than others. With latency, requests are sent at a fixed
// rate, and their time counts from when they were due. With tls, redis-benchmark reads from redis and store
// over TLS.
//
// Where other programs are busy, a party with more processes gets more of the processors: then only CPU µs
// can be trusted, and it is higher too. On two processors redis has one for itself, while a store shares
// them with the clients. So ratios hold for this number of processors only. A system call takes a
// microsecond on some virtual machines, ten times what it takes on others.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"syscall"

	"github.com/distributedstorage/ds/internal/test/bench/results"
	"github.com/distributedstorage/ds/internal/test/bench/targets"
	"github.com/distributedstorage/ds/internal/test/load"
)

const usage = `Usage: bench [command] [flags]

Without a command, bench compares the throughput of the store and Redis. Data is written below $TMPDIR.

  latency   latency at a fixed request rate
  tls       GET throughput over TLS
  much      restart time and read throughput with a large data set
  healing   replay, restart and refill rates of a server, without other load
  replay    time to replay the writes that a server missed, with clients at half their maximum rate
  refill    time to refill a wiped server while clients write
  fsyncs    journal syncs per 10,000 GETs while a server is down
  stall     longest write when a server is paused, killed or partitioned
  restart   errors and longest gap at 300 requests/s during rolling restarts
  churn     memory and disk use while 10 times -keys short-lived keys are written, and a minute later
  resize    time to change the number of servers and replicas while servers are killed; checks the history
  memory    router memory under a container limit, with a server down and 2 times -keys values of 1 KiB
            (needs Docker and "make images")
  compare   differences between two -json files`

func main() {
	ctx, cancel := signal.NotifyContext(context.Background(), syscall.SIGTERM, syscall.SIGINT)
	err := run(ctx, os.Args[1:])
	cancel()
	if err != nil && err != flag.ErrHelp {
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, args []string) error {
	command := ""
	if len(args) > 0 {
		command = args[0]
	}
	switch {
	case command == "compare" && len(args) == 3:
		return compare(args[1], args[2])
	case command == "compare":
		return fmt.Errorf("usage: bench compare OLD.json NEW.json")
	case command == "control" && len(args) == 2: // a party starts it
		return targets.Serve(args[1])
	case command == "healing":
		return measure(ctx, healingFlags, args[1:], healing)
	case faultBenchmarks[command] != nil:
		return measure(ctx, faultFlags, args[1:], faultBenchmarks[command])
	case command == "much":
		return measure(ctx, muchFlags, args[1:], much)
	case command == "tls":
		return measure(ctx, tlsFlags, args[1:], overTLS)
	case command == "latency":
		return measure(ctx, latencyFlags, args[1:], inTurns((*results.Run).Latencies))
	}
	return measure(ctx, speedFlags, args, inTurns((*results.Run).Table))
}

// measurement is what is done with the parties that were chosen. The folder is for their data.
type measurement func(context.Context, *settings, []targets.Kind, string) error

// measure reads the settings of a measurement, and makes it.
func measure(ctx context.Context, flags func(*settings) *flag.FlagSet, args []string, do measurement) error {
	s := &settings{value: 100, depth: 32}
	f := flags(s)
	f.Usage = func() {
		fmt.Fprintf(f.Output(), "%s\n\nFlags:\n", usage)
		f.PrintDefaults()
	}
	if err := f.Parse(args); err != nil {
		return err
	}
	if f.NArg() > 0 {
		return fmt.Errorf("unexpected argument %q\n\n%s", f.Arg(0), usage)
	}
	if min(s.rounds, s.connections, s.keys, s.value, s.depth) < 1 || s.seconds <= 0 || s.rate < 0 {
		return errors.New("rounds, connections, keys, value, depth and seconds must be positive, and rate must not be negative")
	}
	if s.skew != 0 && s.skew <= 1 {
		return errors.New("the skew must be above 1, or 0")
	}
	load.Hush()
	folder, err := os.MkdirTemp("", "bench-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(folder)
	kinds, err := s.kinds(folder)
	if err != nil {
		return err
	}
	return do(ctx, s, kinds, folder)
}

// inTurns lets the parties take their turns, and prints what came of it.
func inTurns(print func(*results.Run, io.Writer)) measurement {
	return func(ctx context.Context, s *settings, kinds []targets.Kind, folder string) error {
		result, err := s.run(ctx, kinds, folder)
		if len(result.Turns) == 0 {
			return err
		}
		print(result, os.Stdout) // if the run was cut short, what there is
		if s.json != "" {
			err = errors.Join(err, result.Write(s.json))
		}
		return err
	}
}

func compare(before, after string) error {
	old, err := results.Read(before)
	if err != nil {
		return err
	}
	new, err := results.Read(after)
	if err != nil {
		return err
	}
	results.Compare(os.Stdout, old, new)
	return nil
}
