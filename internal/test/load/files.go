package load

import (
	"context"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/distributedstorage/ds/internal/test/history"
	"github.com/distributedstorage/ds/internal/test/payload"
)

// WriteFiles stores each file of a directory under its relative path, spreading the writes evenly over a
// duration. Every write must be acknowledged.
func WriteFiles(ctx context.Context, o Options, folder string, over time.Duration, recorder *history.Recorder) error {
	var names []string
	err := filepath.WalkDir(folder, func(name string, entry fs.DirEntry, err error) error {
		if err == nil && entry.Type().IsRegular() {
			names = append(names, name)
		}
		return err
	})
	if err != nil || len(names) == 0 {
		return err
	}
	next := make(chan string)
	all, ctx := errgroup.WithContext(ctx)
	all.Go(func() error {
		defer close(next)
		pace := time.NewTicker(over / time.Duration(len(names)))
		defer pace.Stop()
		for _, name := range names {
			select {
			case <-pace.C:
				next <- name
			case <-ctx.Done():
				return ctx.Err()
			}
		}
		return nil
	})
	for i := range o.Workers {
		w := newWorker(o, recorder, i, 0)
		all.Go(func() error {
			defer w.client.Close()
			for name := range next {
				if err := w.writeFile(folder, name); err != nil {
					return err
				}
			}
			return nil
		})
	}
	return all.Wait()
}

func (w *worker) writeFile(folder, name string) error {
	content, err := os.ReadFile(name)
	if err != nil {
		return err
	}
	key, err := filepath.Rel(folder, name)
	if err != nil {
		return err
	}
	key = w.o.Prefix + filepath.ToSlash(key)
	w.record(history.Operation{Kind: history.Write, Key: key, Value: payload.Read(string(content))}, func(ctx context.Context, _ *history.Operation) error {
		return w.client.Set(ctx, key, content, 0).Err()
	})
	if ops := w.log.Operations(); ops[len(ops)-1].Outcome != history.OK {
		return fmt.Errorf("the write of %s failed with %q", key, ops[len(ops)-1].Fault)
	}
	return nil
}
