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

// tlsFlags are those of the command tls.
func tlsFlags(s *settings) *flag.FlagSet {
	f := speedFlags(s)
	s.rounds, s.seconds = 7, 3
	return f
}

// overTLS lets redis and store take turns with GET. Our own clients have no TLS, so redis-benchmark asks.
func overTLS(ctx context.Context, s *settings, _ []targets.Kind, folder string) (err error) {
	if _, err := certs.Make(folder, []string{"127.0.0.1"}); err != nil {
		return err
	}
	var redis, store secured
	for c, kind := range map[*secured]func(...string) targets.Kind{
		&redis: targets.Redis,
		&store: func(flags ...string) targets.Kind { return targets.Store("store", s.store, flags...) },
	} {
		*c = secured{s, testbed.FreePort().Port(), folder}
		at := strconv.Itoa(int(c.port))
		if c == &store {
			at = "127.0.0.1:" + at
		}
		p, failed := kind("--tls-port", at, "--tls-auth-clients", "no",
			"--tls-cert-file", filepath.Join(folder, certs.CertFile), "--tls-key-file", filepath.Join(folder, certs.KeyFile)).Start(ctx, folder)
		if failed != nil {
			return failed
		}
		defer func() { err = errors.Join(err, p.Stop()) }()
		if _, err := c.ask(ctx, "set", 16, 10*s.keys); err != nil { // all but one key in 20,000
			return err
		}
	}
	fmt.Printf("%-12s %10s %10s  %s\n", "TLS", "redis", "store", "ratio")
	for _, depth := range []int{1, 16} {
		if err := takeTurns(ctx, &redis, &store, depth); err != nil {
			return err
		}
	}
	return nil
}

// takeTurns prints a row.
func takeTurns(ctx context.Context, redis, store *secured, depth int) error {
	guess, err := redis.ask(ctx, "get", depth, redis.keys)
	if err != nil {
		return err
	}
	commands := int(guess * redis.seconds)
	var theirs, ours, ratios []float64
	for range redis.rounds {
		their, err := redis.ask(ctx, "get", depth, commands)
		our, failed := store.ask(ctx, "get", depth, commands)
		if err := errors.Join(err, failed); err != nil {
			return err
		}
		theirs, ours, ratios = append(theirs, their), append(ours, our), append(ratios, our/their)
	}
	fmt.Printf("%-12v %10.0f %10.0f  %.2f (%.2f to %.2f)\n", row{"GET", 100, depth}, results.Median(theirs), results.Median(ours),
		results.Median(ratios), slices.Min(ratios), slices.Max(ratios))
	return nil
}

// secured is the port of a party that has TLS.
type secured struct {
	*settings
	port   uint16
	folder string // of the certificates
}

// ask sends so many commands for random keys, and gives how many were answered in a second.
func (c *secured) ask(ctx context.Context, command string, depth, commands int) (float64, error) {
	args := strings.Fields(fmt.Sprintf("-h 127.0.0.1 -p %d -t %s -P %d -n %d -c %d -r %d -d 100 --csv --tls --cacert",
		c.port, command, depth, commands, c.connections, c.keys))
	out, err := exec.CommandContext(ctx, "redis-benchmark", append(args, filepath.Join(c.folder, certs.CAFile))...).Output()
	if err != nil {
		return 0, fmt.Errorf("redis-benchmark: %w", err)
	}
	table, err := csv.NewReader(strings.NewReader(string(out))).ReadAll()
	if err != nil || len(table) != 2 || len(table[1]) < 2 {
		return 0, fmt.Errorf("redis-benchmark says %q", out)
	}
	return strconv.ParseFloat(table[1][1], 64)
}
