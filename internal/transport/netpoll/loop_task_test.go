package netpoll

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/test/require"
)

func TestLoopOutlivesBlockedTasks(t *testing.T) {
	var l *Loop
	started, accepted, unblock := make(chan struct{}), make(chan bool, 1), make(chan struct{})
	defer close(unblock)
	l = run(t, func([]step.Input) {
		<-started
		accepted <- l.OfferTask(func() { <-unblock })
	})
	close(started)
	s, far := pair(t, l)
	serveEcho(s)
	blocked := 0
	require.Eventually(t, "the loop serves after two blocked tasks", func() bool {
		require.Success(t)(far.Write([]byte("x")))
		select {
		case ok := <-accepted:
			if ok {
				blocked++
			}
		case <-time.After(time.Minute):
			t.Fatal("the loop waits for its task")
		}
		return blocked == 3
	})
}

func TestTaskLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var l Loop
		resumed := make(chan time.Time, 2)
		l.tasks.resume = func() { resumed <- time.Now() }
		runTask := func(d time.Duration) (replaced bool) {
			l.tasks.startAccepting()
			require.Equal(t, l.OfferTask(func() { <-time.After(d) }), true)
			require.Equal(t, l.OfferTask(func() {}), false)
			return l.tasks.runAccepted()
		}
		require.Equal(t, l.OfferTask(func() {}), false) // the loop may be asleep
		for range 5 {
			require.Equal(t, runTask(taskLimit*3/4), false)
		}
		began := time.Now()
		require.Equal(t, runTask(2*taskLimit), true)
		require.Equal(t, (<-resumed).Sub(began), taskLimit)

		l.tasks.startAccepting()
		require.Equal(t, l.OfferTask(func() {}), false)
		require.Equal(t, l.tasks.runAccepted(), false)
		<-time.After(taskPause)
		require.Equal(t, l.OfferTask(func() {}), false) // the iteration has ended
		require.Equal(t, runTask(0), false)
		<-time.After(2 * taskLimit)
		require.Equal(t, len(resumed), 0)
	})
}
