//go:build linux

package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/distributedstorage/ds/internal/test/bench/load"
	"github.com/distributedstorage/ds/internal/test/bench/targets"
	clients "github.com/distributedstorage/ds/internal/test/load"
)

// dumpFlags returns the flags of the subcommand "dump".
func dumpFlags(s *settings) *flag.FlagSet {
	f := storeFlags(s, 50)
	f.Float64Var(&s.seconds, "seconds", 10, "duration of the measurements without a dump")
	return f
}

// measureDump prints the latency of saturating writers with and without a dump of -keys strings. Further
// clients transfer money, whose total must be right in each dump.
func measureDump(ctx context.Context, s *settings, _ []targets.Kind, dir string) (err error) {
	kind, target := targets.ThreeRouters("trio", s.store), &loadedTarget{}
	kind.Deployed = true
	target.Target, err = kind.Start(ctx, dir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, target.Stop()) }()
	var bank clients.Bank
	addr, path := target.Addr.String(), filepath.Join(dir, "dump.rdb")
	if err := errors.Join(s.fill(target, s.value), bank.Prepare(ctx, addr), target.AwaitIdle(time.Minute)); err != nil {
		return err
	}
	defer clients.Background(ctx, func(running context.Context) { bank.MoveMoney(running, addr, 4, 10*time.Millisecond) })()
	for _, depth := range []int{1, 16} {
		work := load.Work{Command: "SET", Value: s.value, Keys: s.keys, Depth: depth}
		plan := load.Plan{Addr: target.Addr, Connections: s.connections, Work: work}
		if _, err := measureLoad(fmt.Sprintf("P%d without a dump", depth), plan, s.turnLength()); err != nil {
			return err
		}
		backup := exec.CommandContext(ctx, s.store.Dsctl, "--addr", addr, "backup", "--force", path)
		backup.Stdout, backup.Stderr = os.Stdout, os.Stderr
		if err := measureDuring(fmt.Sprintf("P%d during a dump", depth), plan, backup.Run); err != nil {
			return err
		}
		if err := bank.CheckBackup(path); err != nil {
			return err
		}
	}
	fmt.Println("the accounts of each dump add up")
	return nil
}
