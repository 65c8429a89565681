package journal

import (
	"errors"
	"fmt"
	"runtime"
)

// errGoexit means that Pebble terminated a goroutine without returning an error.
var errGoexit = errors.New("the storage engine aborted the operation")

// pebbleLogger handles Pebble's fatal errors. Disk errors never reach it (see fence). For any other, Pebble
// expects the process to exit; instead, the goroutine exits and the journal fails permanently.
type pebbleLogger struct{ j *Journal }

func (l pebbleLogger) Infof(string, ...any)  {}
func (l pebbleLogger) Errorf(string, ...any) {}

func (l pebbleLogger) Fatalf(format string, args ...any) {
	l.j.fail(fmt.Errorf(format, args...))
	runtime.Goexit()
}

// runUntilFailure runs f in another goroutine, because a failure may terminate or block it forever. It
// returns f's error, or the journal's failure as soon as there is one.
func (j *Journal) runUntilFailure(f func() error) error {
	result := make(chan error, 1)
	go func() {
		err := errGoexit
		defer func() { result <- err }()
		err = f()
	}()
	select {
	case err := <-result:
		if errors.Is(err, errGoexit) {
			return j.Err()
		}
		return err
	case <-j.failed:
		return j.Err()
	}
}

// Err returns the journal's failure, or nil.
func (j *Journal) Err() error {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.mu.failure
}

// fail records and reports the first failure. Afterwards the journal accepts no work, reports no syncs and
// does not change the disk. The report runs in its own goroutine, because Pebble may hold locks here.
func (j *Journal) fail(cause error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.mu.failure != nil {
		return
	}
	j.fence.raise()
	j.mu.failure = fmt.Errorf("journal %s failed: %w; free space on its disk or repair it: the journal is then reopened and verified automatically", j.dir, cause)
	close(j.failed)
	if j.report != nil {
		go j.report(&Report{Err: j.mu.failure})
	}
}
