//go:build linux

package main

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"text/tabwriter"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/distributedstorage/ds/internal/test/bench/load"
	"github.com/distributedstorage/ds/internal/test/bench/results"
	"github.com/distributedstorage/ds/internal/test/bench/targets"
)

// longCommandFlags returns the flags of the subcommand "long".
func longCommandFlags(s *settings) *flag.FlagSet {
	s.reference = "store"
	f := flag.NewFlagSet("bench", flag.ContinueOnError)
	f.StringVar(&s.parties, "parties", "store", "`patterns` that select targets")
	f.StringVar(&s.rows, "rows", "*", "`patterns` that select commands, such as EVAL,H*; PING is always included")
	f.Float64Var(&s.rate, "rate", 1000, "SETs per second of the other clients")
	f.IntVar(&s.keys, "members", 1_000_000, "size of the collections")
	f.IntVar(&s.rounds, "rounds", 5, "measurements of each command, each on a new store")
	f.Float64Var(&s.seconds, "seconds", 5, "minimum duration of one measurement; pages are deleted after the command")
	s.connections = 50
	s.addBinaryFlags(f)
	return f
}

// longCommandRow holds the measurements of one command in milliseconds, one for each round.
type longCommandRow struct {
	command                 string
	took, p50, p99, longest []float64
}

func (r longCommandRow) name() string { return strings.Fields(r.command)[0] }

// longScript computes and writes its key for 10 s.
const longScript = `EVAL "local function now() local t = redis.call('TIME') return t[1] + t[2] / 1e6 end ` +
	`local stop = now() + 10 ` +
	`repeat local t = {} for i = 1, 100 do t[i] = 'item' .. i end redis.call('INCR', KEYS[1]) until now() >= stop ` +
	`return 1" 1 counter`

// longCommandRows returns a warm-up, a baseline and the selected commands.
func (s *settings) longCommandRows() []longCommandRow {
	return slices.DeleteFunc([]longCommandRow{
		{command: "PING"}, {command: "PING"}, {command: longScript}, {command: "HGETALL hash"}, {command: "SUNIONSTORE union set set"},
		{command: fmt.Sprint("LTRIM list 0 ", s.keys/10)}, {command: "RENAME zset renamed"}, {command: "DEL hash renamed set union"},
	}, func(r longCommandRow) bool { return r.name() != "PING" && !matchesAny(s.rows, r.name()) })
}

func (r longCommandRow) usesCollections() bool { return r.name() != "PING" && r.name() != "EVAL" }

// measureLongCommands measures the latency of other clients during each long command, and for at least a
// second after a command on collections.
func measureLongCommands(ctx context.Context, s *settings, kinds []targets.Kind, dir string) error {
	w := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', 0)
	defer w.Flush()
	fmt.Fprintln(w, "party\tcommand\tits ms\tothers' p50 ms\tp99 ms\tlongest ms\tlowest … highest")
	for _, k := range kinds {
		rows := s.longCommandRows()
		for range s.rounds {
			if err := s.runLongCommands(ctx, rows, k, dir); err != nil {
				return fmt.Errorf("%s: %w", k.Name, err)
			}
		}
		for _, r := range rows[1:] { // the first is a warm-up
			fmt.Fprintf(w, "%s\t%s\t%.0f\t%.1f\t%.1f\t%.1f\t%.1f … %.1f\n", k.Name, r.name(), results.Median(r.took),
				results.Median(r.p50), results.Median(r.p99), results.Median(r.longest), slices.Min(r.longest), slices.Max(r.longest))
		}
	}
	return nil
}

// connectTime lets the other clients connect before the command starts.
const connectTime = 200 * time.Millisecond

// runLongCommands starts a target, and adds a round to each row.
func (s *settings) runLongCommands(ctx context.Context, rows []longCommandRow, k targets.Kind, dir string) (err error) {
	target, err := k.Start(ctx, dir)
	if err != nil {
		return err
	}
	rdb := redis.NewClient(&redis.Options{Addr: target.Addr.String(), ReadTimeout: time.Minute})
	defer func() { err = errors.Join(err, rdb.Close(), target.Stop()) }()
	if slices.ContainsFunc(rows, longCommandRow.usesCollections) {
		if err := cmp.Or(fillMembers(ctx, rdb, s.keys, true), resizeList(ctx, rdb, s.keys)); err != nil {
			return err
		}
	}
	ms := func(d time.Duration) float64 { return d.Seconds() * 1000 }
	for i := range rows {
		r := &rows[i]
		var ended atomic.Bool
		var took time.Duration
		failure := make(chan error, 1)
		time.AfterFunc(connectTime, func() {
			began := time.Now()
			err := sendAndDiscard(target.Addr.String(), r.command)
			took = time.Since(began)
			rest := time.Duration(s.seconds*float64(time.Second)) - took
			if r.usesCollections() {
				rest = max(rest, time.Second)
			}
			time.AfterFunc(rest, func() { ended.Store(true) })
			failure <- err
		})
		work := load.Work{Command: "SET", Keys: 1000, Value: s.value, Depth: 1}
		o, err := load.Run(load.Plan{Addr: target.Addr, Connections: s.connections, Work: work, For: time.Hour, Rate: s.rate, Enough: ended.Load})
		if err = cmp.Or(err, <-failure); err != nil {
			return fmt.Errorf("%s: %w", r.name(), err)
		}
		r.took, r.p50 = append(r.took, ms(took)), append(r.p50, ms(o.Quantile(0.5)))
		r.p99, r.longest = append(r.p99, ms(o.Quantile(0.99))), append(r.longest, ms(o.Quantile(1)))
	}
	return nil
}

// sendAndDiscard runs an inline command, and reads its whole reply without parsing it. An empty or
// truncated reply is an error.
func sendAndDiscard(addr, command string) error {
	conn, err := net.Dial("tcp", addr)
	if err != nil {
		return err
	}
	defer conn.Close()
	if _, err := io.WriteString(conn, command+"\r\nQUIT\r\n"); err != nil {
		return err
	}
	r := bufio.NewReaderSize(conn, 256<<10)
	if first, err := r.ReadString('\n'); err != nil || first[0] == '-' || first[1] == '0' {
		return cmp.Or(err, errors.New(strings.TrimSpace(first)))
	}
	const quitReply = "+OK\r\n"
	rest, err := r.Peek(r.Size())
	for ; err == nil; rest, err = r.Peek(r.Size()) {
		_, _ = r.Discard(len(rest) - len(quitReply))
	}
	if !bytes.HasSuffix(rest, []byte(quitReply)) {
		return fmt.Errorf("the reply is truncated: %w", err)
	}
	return nil
}
