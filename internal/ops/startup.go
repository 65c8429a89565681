package ops

import (
	"fmt"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/distributedstorage/ds/internal/kv"
)

// openingEvery is how often the log tells how far the opening of a volume has come.
const openingEvery = 5 * time.Second

// StartingError is why a program neither serves nor needs anybody: its volume is being opened.
type StartingError struct {
	Percent int // of its keys that were read
}

// Error says how far it has come.
func (e *StartingError) Error() string {
	return fmt.Sprintf("starting: the volume is being opened, %d %% of its keys are read", e.Percent)
}

// Opening follows the opening of a program's volume, which takes minutes for tens of millions of
// keys.
type Opening struct {
	reached atomic.Int64 // partition
	over    atomic.Bool
}

// Reach notes that the keys below the partition were read.
func (o *Opening) Reach(p kv.Partition) { o.reached.Store(int64(p)) }

// Err is a *StartingError until the volume is open, then nil.
func (o *Opening) Err() error {
	if o.over.Load() {
		return nil
	}
	return &StartingError{int(o.reached.Load() * 100 / kv.Partitions)}
}

// Done notes that the volume is open.
func (o *Opening) Done() { o.over.Store(true) }

// Tell logs how far it has come, every few seconds until stop is called.
func (o *Opening) Tell(log *zap.Logger) (stop func()) {
	began, stopped := time.Now(), make(chan struct{})
	go func() {
		tick := time.NewTicker(openingEvery)
		defer tick.Stop()
		for {
			select {
			case <-tick.C:
				log.Info("the volume is being opened", zap.Int64("percent", o.reached.Load()*100/kv.Partitions), zap.Duration("since", time.Since(began)))
			case <-stopped:
				return
			}
		}
	}()
	return func() { close(stopped) }
}
