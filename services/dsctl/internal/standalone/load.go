package standalone

import (
	"context"
	"crypto/rand"
	"time"

	"go.uber.org/zap"

	"github.com/distributedstorage/ds/internal/datatools/transfer"
	"github.com/distributedstorage/ds/internal/ops/config"
	"github.com/distributedstorage/ds/internal/router"
)

// replayClockLag sets back the clock of a store that replays append-only files, so that no key expires before
// the command that renews it. A router that starts advances to the system time. The price is that the stream
// entries which the replayed commands deliver count as idle for that long.
const replayClockLag = 20 * 365 * 24 * time.Hour

// loadPrivately creates a store in dir. That has the sizes of the real one, but none of its ports, users,
// renamed commands or eviction.
func loadPrivately(ctx context.Context, real config.Standalone, from source, dir string, log *zap.Logger) error {
	log.Warn("importing the data of a Redis; clients can connect afterwards")
	private := config.Standalone{Router: config.DefaultRouter(), Memory: real.Memory}
	private.Core, private.MaxKey, private.RequestBytes = real.Core, real.MaxKey, real.RequestBytes
	private.Clients, private.Servers, private.SecretFile = "127.0.0.1:0", "127.0.0.1:0", real.SecretFile
	private.Data, private.Password = dir, rand.Text()
	wall := time.Now
	if from.appendOnly != nil {
		wall = func() time.Time { return time.Now().Add(-replayClockLag) }
	}
	s := newStore(private, router.Config{Wall: wall, Log: log.WithOptions(zap.IncreaseLevel(zap.ErrorLevel))})
	defer s.stopNodes()
	if err := s.startNodes(ctx); err != nil {
		return err
	}
	s.AwaitInSync(ctx)
	to, logged := transfer.Address{Host: s.ClientsAddr(), Password: private.Password}, time.Now()
	o := transfer.Options{Note: func(text string) { log.Warn(text) }, Progress: func(done, _ int64) {
		if time.Since(logged) > 5*time.Second {
			logged = time.Now()
			log.Info("importing the keys, and then any commands", zap.Int64("done", done))
		}
	}}
	if from.appendOnly != nil {
		commands, err := transfer.Replay(ctx, to, from.appendOnly, o)
		if err == nil {
			log.Warn("the append-only files are imported, and will not be read again", zap.Int64("commands", commands))
		}
		return err
	}
	res, err := transfer.Restore(ctx, to, from.name, true, o)
	if err == nil {
		log.Warn("the dump is imported, and will not be read again", zap.Int64("keys", res.Keys), zap.Int64("expired", res.Expired))
	}
	return err
}
