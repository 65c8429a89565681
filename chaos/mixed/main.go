package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"github.com/alecthomas/kong"

	"github.com/distributedstorage/ds/internal/test/testbed"
)

type settings struct {
	Seed     uint64        `help:"Random seed. 0 derives one from the clock."`
	Duration time.Duration `help:"How long rounds of faults are injected; longer if a kind has not been applied yet." default:"30m"`
	Faults   []string      `help:"Inject only these kinds, of ${kinds}." placeholder:"KIND"`
	Backlog  int           `help:"Keys of 1 KiB that are written with a server down, before a router is wiped." default:"100000"`
	Pause    time.Duration `help:"Time between two rounds of a client of the queues and the bank; 1ms is full speed." default:"50ms"`
	Bin      string        `help:"Directory with the router, server and dsctl binaries. By default they are built." type:"existingdir"`
	Report   string        `help:"Directory for the logs, with a subdirectory per seed." default:"chaos-report/mixed" type:"path"`
}

func main() {
	var s settings
	parser := kong.Parse(&s, kong.Name("mixed"), kong.Vars{"kinds": fmt.Sprint(allKinds)},
		kong.Description("Injects overlapping faults into real processes, and checks safety, liveness and the probes."))
	kinds, err := parseKinds(s.Faults)
	parser.FatalIfErrorf(err)
	if s.Seed == 0 {
		s.Seed = 1 + uint64(time.Now().UnixNano())%1_000_000
	}
	s.Report = filepath.Join(s.Report, fmt.Sprint("seed-", s.Seed))
	err = testbed.WithBinaries(s.Bin, func(ctx context.Context, b testbed.Binaries, dir string) error {
		return s.runScenario(ctx, b, dir, kinds)
	})
	if err != nil {
		fmt.Printf("\nFAILED with --seed %d; the logs are in %s\n%v\n", s.Seed, s.Report, err)
		os.Exit(1)
	}
	fmt.Printf("\npassed with --seed %d\n", s.Seed)
}

func (s *settings) runScenario(ctx context.Context, binaries testbed.Binaries, dir string, kinds []kind) error {
	if err := os.MkdirAll(s.Report, 0o755); err != nil {
		return err
	}
	log, err := os.Create(filepath.Join(s.Report, "faults.log"))
	if err != nil {
		return err
	}
	defer log.Close()
	c, err := newCluster(binaries, dir)
	if err != nil {
		return err
	}
	defer c.close()
	if err := c.startBucket(); err != nil {
		return err
	}
	r := &run{
		settings: s, cluster: c, out: io.MultiWriter(log, os.Stdout), began: time.Now(), kinds: kinds,
		tally: newTally(), watch: &watcher{cluster: c, checker: newChecker(), probeResults: map[string][2]int{}},
	}
	err = r.execute(ctx)
	r.printSummary()
	return errors.Join(err, c.SaveLogs(s.Report))
}
