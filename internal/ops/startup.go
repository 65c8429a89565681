package ops

import (
	"fmt"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/distributedstorage/ds/internal/kv"
)

// progressLogInterval is how often progress is logged while a volume is being opened.
const progressLogInterval = 5 * time.Second

// StartingError reports that a process is still opening its volume. It does not serve yet, but needs no
// attention.
type StartingError struct {
	Percent int // share of the keys loaded so far
}

// Error describes the progress.
func (e *StartingError) Error() string {
	return fmt.Sprintf("starting: loading the data directory, %d %% of keys loaded", e.Percent)
}

// Opening tracks the progress of opening a volume, which takes minutes for tens of millions of keys.
type Opening struct {
	reached atomic.Int64 // first partition not loaded yet
	done    atomic.Bool
}

// Reach records that all partitions below p are loaded.
func (o *Opening) Reach(p kv.Partition) { o.reached.Store(int64(p)) }

// Err returns a *StartingError until the volume is open, and then nil.
func (o *Opening) Err() error {
	if o.done.Load() {
		return nil
	}
	return &StartingError{int(o.reached.Load() * 100 / kv.Partitions)}
}

// Done records that the volume is open.
func (o *Opening) Done() { o.done.Store(true) }

// LogProgress logs the progress every few seconds until stop is called.
func (o *Opening) LogProgress(log *zap.Logger) (stop func()) {
	began, stopped := time.Now(), make(chan struct{})
	go func() {
		tick := time.NewTicker(progressLogInterval)
		defer tick.Stop()
		for {
			select {
			case <-tick.C:
				log.Info("loading the data directory", zap.Int64("percent", o.reached.Load()*100/kv.Partitions), zap.Duration("since", time.Since(began)))
			case <-stopped:
				return
			}
		}
	}()
	return func() { close(stopped) }
}
