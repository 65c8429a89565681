//go:build linux

package main

import (
	"context"
	"encoding/csv"
	"errors"
	"flag"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/distributedstorage/ds/internal/sys/certs"
	"github.com/distributedstorage/ds/internal/test/bench/results"
	"github.com/distributedstorage/ds/internal/test/bench/targets"
	"github.com/distributedstorage/ds/internal/test/testbed"
)

// tlsFlags returns the flags of the subcommand "tls".
func tlsFlags(s *settings) *flag.FlagSet {
	f := throughputFlags(s)
	s.rounds, s.seconds = 7, 3
	return f
}

// measureTLS compares GET throughput of redis and store over TLS. It uses redis-benchmark, because package
// load has no TLS.
func measureTLS(ctx context.Context, s *settings, _ []targets.Kind, dir string) (err error) {
	if _, err := certs.Generate(dir, []string{"127.0.0.1"}); err != nil {
		return err
	}
	var redis, store tlsTarget
	for c, kind := range map[*tlsTarget]func(...string) targets.Kind{
		&redis: targets.Redis,
		&store: func(flags ...string) targets.Kind { return targets.Store("store", s.store, flags...) },
	} {
		*c = tlsTarget{s, testbed.FreePort().Port(), dir}
		at := strconv.Itoa(int(c.port))
		if c == &store {
			at = "127.0.0.1:" + at
		}
		p, failed := kind("--tls-port", at, "--tls-auth-clients", "no",
			"--tls-cert-file", filepath.Join(dir, certs.CertFile), "--tls-key-file", filepath.Join(dir, certs.KeyFile)).Start(ctx, dir)
		if failed != nil {
			return failed
		}
		defer func() { err = errors.Join(err, p.Stop()) }()
		if _, err := c.runRedisBenchmark(ctx, "set", 16, 10*s.keys); err != nil { // misses about one key in 20,000
			return err
		}
	}
	fmt.Printf("%-12s %10s %10s  %s\n", "TLS", "redis", "store", "ratio")
	for _, depth := range []int{1, 16} {
		if err := compareTLS(ctx, &redis, &store, depth); err != nil {
			return err
		}
	}
	return nil
}

// compareTLS measures both targets alternately, and prints one row.
func compareTLS(ctx context.Context, redis, store *tlsTarget, depth int) error {
	guess, err := redis.runRedisBenchmark(ctx, "get", depth, redis.keys)
	if err != nil {
		return err
	}
	commands := int(guess * redis.seconds)
	var theirs, ours, ratios []float64
	for range redis.rounds {
		their, err := redis.runRedisBenchmark(ctx, "get", depth, commands)
		our, failed := store.runRedisBenchmark(ctx, "get", depth, commands)
		if err := errors.Join(err, failed); err != nil {
			return err
		}
		theirs, ours, ratios = append(theirs, their), append(ours, our), append(ratios, our/their)
	}
	fmt.Printf("%-12v %10.0f %10.0f  %.2f (%.2f to %.2f)\n", row{"GET", 100, depth}, results.Median(theirs), results.Median(ours),
		results.Median(ratios), slices.Min(ratios), slices.Max(ratios))
	return nil
}

// tlsTarget is the TLS port of a target.
type tlsTarget struct {
	*settings
	port   uint16
	folder string // holds the certificates
}

// runRedisBenchmark sends commands for random keys, and returns the rate per second.
func (c *tlsTarget) runRedisBenchmark(ctx context.Context, command string, depth, commands int) (float64, error) {
	args := strings.Fields(fmt.Sprintf("-h 127.0.0.1 -p %d -t %s -P %d -n %d -c %d -r %d -d 100 --csv --tls --cacert",
		c.port, command, depth, commands, c.connections, c.keys))
	out, err := exec.CommandContext(ctx, "redis-benchmark", append(args, filepath.Join(c.folder, certs.CAFile))...).Output()
	if err != nil {
		return 0, fmt.Errorf("redis-benchmark: %w", err)
	}
	table, err := csv.NewReader(strings.NewReader(string(out))).ReadAll()
	if err != nil || len(table) != 2 || len(table[1]) < 2 {
		return 0, fmt.Errorf("unexpected redis-benchmark output %q", out)
	}
	return strconv.ParseFloat(table[1][1], 64)
}
