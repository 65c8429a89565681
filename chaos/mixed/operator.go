package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/distributedstorage/ds/client"
	"github.com/distributedstorage/ds/internal/test/load"
	"github.com/distributedstorage/ds/internal/test/testbed"
)

// Databases that neither the recorded clients nor the bank workload use.
const (
	probeDatabase   = 8
	backlogDatabase = 9
)

// resizeStore scales the store to four servers if it has three, and to three otherwise. Rebalancing
// overlaps with the following faults.
func (r *run) resizeStore(ctx context.Context) error {
	db := load.Client(r.Clients(), 0)
	defer db.Close()
	size, err := testbed.Resize(ctx, db, "")
	if err == nil {
		size, err = testbed.Resize(ctx, db, strconv.Itoa(testbed.Servers+servers-size.Servers))
	}
	if err != nil {
		r.logf("resize refused: %v", err)
		return errors.New("the store rejected the request, or did not reply")
	}
	r.logf("resize to %d servers: %d replicas to move", size.Servers, size.Left)
	return nil
}

// backUpUnderWrites makes a backup while a client moves money. The backup may fail under the other faults,
// but a backup that succeeds must hold all the money.
func (r *run) backUpUnderWrites(ctx context.Context, f fault, n *node) error {
	r.logf("backup through %s", n.Name)
	moving, stop := context.WithTimeout(ctx, f.lasts)
	defer stop()
	defer load.Background(moving, func(ctx context.Context) { r.bank.MoveMoney(ctx, n.Flag("--clients"), 1, time.Millisecond) })()
	load.Sleep(ctx, f.lasts/4)
	if err := r.backUp(ctx, n, 20*time.Second); err != nil {
		r.logf("the backup did not complete: %v", err)
		r.tally.countEvent("backups that did not complete")
	}
	return nil
}

// backUp runs dsctl backup, and fails the run if the file is wrong. It returns the error of dsctl.
func (r *run) backUp(ctx context.Context, n *node, timeout time.Duration) error {
	dir, err := os.MkdirTemp(r.dir, "backup-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	ctx, cancel := testbed.WithTimeout(ctx, timeout)
	defer cancel()
	path := filepath.Join(dir, "backup.rdb")
	if out, err := exec.CommandContext(ctx, r.binaries.Dsctl, "--addr", n.Flag("--clients"), "backup", path).CombinedOutput(); err != nil {
		return fmt.Errorf("%w: %.200q", err, out)
	}
	if err := r.bank.CheckBackup(path); err != nil {
		r.fail(fmt.Errorf("MOMENT: a backup is not a point-in-time snapshot: %w", err))
	}
	r.tally.countEvent("backups checked")
	return nil
}

// buildBacklog kills a server and writes keys, which the journal then holds for that server. The returned
// function deletes the keys and starts the server again.
func (r *run) buildBacklog(ctx context.Context, server *node) (clear func() error, err error) {
	release, err := r.claim(server.Name)
	if err != nil {
		return nil, err
	}
	r.logf("backlog: %s is killed, and %d keys of 1 KiB are written", server.Name, r.Backlog)
	r.killNode(server)
	r.absent = server
	db := load.Client(r.Clients(), backlogDatabase)
	defer db.Close()
	noise, value := rand.NewChaCha8([32]byte{}), make([]byte, 1024)
	const batch = 500
	for first := 0; first < r.Backlog && err == nil; first += batch {
		err = r.await(ctx, "LIVENESS: a batch of the backlog is written", func(ctx context.Context) error {
			_, err := db.Pipelined(ctx, func(p redis.Pipeliner) error {
				for i := first; i < min(first+batch, r.Backlog); i++ {
					_, _ = noise.Read(value)
					p.Set(ctx, fmt.Sprint("backlog-", i), string(value), 0)
				}
				return nil
			})
			return err
		})
	}
	return func() error {
		defer release()
		db := load.Client(r.Clients(), backlogDatabase)
		defer db.Close()
		r.absent = nil
		if err := r.restartNode(ctx, server); err != nil {
			return err
		}
		return r.await(ctx, "RECOVERY: the backlog is deleted", func(ctx context.Context) error { return db.FlushDB(ctx).Err() })
	}, err
}

// checkRecovered returns an error unless every router serves a new connection, can vote and is not lagging,
// and every running server is connected.
func (r *run) checkRecovered(ctx context.Context) error {
	for _, n := range r.nodes[:routers] {
		db := load.Client(n.Flag("--clients"), probeDatabase)
		err := errors.Join(r.watch.request(ctx, db, reading), r.watch.request(ctx, db, writing))
		db.Close()
		if err != nil {
			return fmt.Errorf("%s: %w", n.Name, err)
		}
	}
	db := load.Client(r.Clients(), 0)
	defer db.Close()
	members, err := testbed.QueryRouters(ctx, db)
	if err != nil {
		return err
	}
	for _, m := range members {
		if m.State != client.Leads && m.State != client.Follows {
			return fmt.Errorf("router %d is %s", m.Number, m.State)
		}
	}
	list, err := testbed.QueryServers(ctx, db)
	for _, s := range list {
		if s.State == client.Away && r.nodes[routers+s.Number] != r.absent {
			return fmt.Errorf("server %d is down", s.Number)
		}
	}
	return err
}
