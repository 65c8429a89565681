package netpoll

import (
	"sync"
	"time"
)

// A task is work that may block, such as a write to a file, and that usually takes less time than waking a
// thread for it. A lightly loaded loop runs one between two iterations. If the task does not return in time,
// it keeps its goroutine, and a new goroutine continues the loop.

const (
	// maxTaskInputs is the most inputs of an iteration that accepts a task. The work of a larger one is
	// worth another CPU.
	maxTaskInputs = 16
	// taskLimit is how long a task may delay the loop.
	taskLimit = 2 * time.Millisecond
	// taskPause is how long a loop declines tasks after one has exceeded the limit, so that a slow disk
	// delays few requests.
	taskPause = 10 * taskLimit
)

// tasks is a loop's state for tasks.
type tasks struct {
	resume func() // continues the loop in the caller's goroutine

	mu struct {
		sync.Mutex
		accepting bool
		accepted  func()
		began     time.Time // of the task that delays the loop; zero if there is none
		overranAt time.Time // when the latest task exceeded the limit
		overruns  int
		// watchdog is not reset for each task, because that can wake a thread too.
		watchdog *time.Timer
		watching bool
	}
}

// OfferTask reports whether the loop will call run at the end of its current iteration. Any goroutine may
// call it, and it does not block.
func (l *Loop) OfferTask(run func()) bool {
	t := &l.tasks
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.mu.accepting || time.Since(t.mu.overranAt) < taskPause {
		return false
	}
	t.mu.accepting, t.mu.accepted = false, run
	return true
}

// startAccepting admits one task. A call of runAccepted must follow.
func (t *tasks) startAccepting() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.mu.accepting = true
}

// runAccepted runs the accepted task, if there is one. It reports whether another goroutine has taken over
// the loop meanwhile.
func (t *tasks) runAccepted() (replaced bool) {
	t.mu.Lock()
	run, overruns := t.mu.accepted, t.mu.overruns
	t.mu.accepting, t.mu.accepted = false, nil
	if run == nil {
		t.mu.Unlock()
		return false
	}
	t.mu.began = time.Now()
	if t.mu.watchdog == nil {
		t.mu.watchdog = time.AfterFunc(taskLimit, t.checkOverrun)
	} else if !t.mu.watching {
		t.mu.watchdog.Reset(taskLimit)
	}
	t.mu.watching = true
	t.mu.Unlock()

	run()

	t.mu.Lock()
	defer t.mu.Unlock()
	if t.mu.overruns != overruns {
		return true
	}
	t.mu.began = time.Time{}
	return false
}

// checkOverrun takes over the loop if its task has exceeded the limit.
func (t *tasks) checkOverrun() {
	t.mu.Lock()
	running, left := !t.mu.began.IsZero(), taskLimit-time.Since(t.mu.began)
	t.mu.watching = running && left > 0
	overran := running && left <= 0
	if t.mu.watching {
		t.mu.watchdog.Reset(left)
	} else if overran {
		t.mu.began, t.mu.overranAt = time.Time{}, time.Now()
		t.mu.overruns++
	}
	t.mu.Unlock()
	if overran {
		t.resume()
	}
}
