package harness

import (
	"context"
	"errors"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/distributedstorage/ds/internal/test/load"
	"github.com/distributedstorage/ds/internal/test/testbed"
)

// Run calls scenario with a temporary directory, which it removes afterwards, and with the binaries in the
// directory bin. If bin is empty, Run builds them. SIGINT, SIGTERM and SIGHUP cancel the scenario's context.
func Run(name, bin string, scenario func(ctx context.Context, b testbed.Binaries, dir string) error) error {
	load.SilenceRedisLog()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	defer stop()
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE) // a closed stdout must not prevent the cleanup
	dir, err := os.MkdirTemp("", "ds-"+name+"-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	binaries, err := testbed.BinariesOrBuild(bin, dir)
	if err != nil {
		return err
	}
	return scenario(ctx, binaries, dir)
}

// Start starts the store and waits until its servers are in sync. If they are not, the error also names the
// processes that have exited.
func Start(ctx context.Context, store *testbed.Processes, timeout time.Duration) error {
	if err := store.Start(ctx); err != nil {
		return err
	}
	db := load.Client(store.Clients(), 0)
	defer db.Close()
	if err := testbed.WaitInSync(ctx, db, testbed.Servers, timeout); err != nil {
		return errors.Join(err, store.CheckRunning())
	}
	return nil
}
