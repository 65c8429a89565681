package link

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/wire"
	"github.com/distributedstorage/ds/internal/test/require"
)

// localEnd is one end of a Local, with a goroutine that reads it until it ends.
type localEnd struct {
	in   *Reader
	out  *Outbox
	done chan struct{}
	err  error // of Next; valid after done

	mu  sync.Mutex
	seq uint32
}

func newLocalEnds() (a, b *localEnd) {
	end := func(conn *Local) *localEnd {
		e := &localEnd{in: NewReader(conn), out: NewOutbox(conn, nil), done: make(chan struct{})}
		e.in.Admit()
		return e
	}
	near, far := NewLocal()
	return end(near), end(far)
}

// serve starts the reader, which passes to handle what inline leaves.
func (e *localEnd) serve(inline InlineHandler, handle func([][]byte)) {
	e.in.SetInlineHandler(inline)
	go func() {
		defer close(e.done)
		defer e.out.Close()
		for e.err == nil {
			var batch [][]byte
			batch, e.err = e.in.Next()
			handle(batch)
		}
	}()
}

// serveAll is like serve, and lets every batch be handled inline.
func (e *localEnd) serveAll(handle func([][]byte)) {
	e.serve(func(batch [][]byte) (int, error) { handle(batch); return len(batch), nil }, handle)
}

func (e *localEnd) send(texts ...string) {
	e.mu.Lock()
	e.out.Append(frames(e.seq+1, texts...))
	e.seq += uint32(len(texts))
	e.mu.Unlock()
	e.out.Flush()
}

func TestLocalHandlesShortWritesInline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b := newLocalEnds()
		defer a.out.Close()
		var inline, late []string
		b.serve(func(batch [][]byte) (int, error) {
			inline = append(inline, texts(t, batch[:1])...)
			return 1, nil
		}, func(batch [][]byte) { late = append(late, texts(t, batch)...) })
		synctest.Wait()
		a.send("1")
		a.send("2", "3")
		require.Equal(t, strings.Join(inline, " "), "1 2")
		synctest.Wait()
		long := strings.Repeat("x", maxInlineBytes)
		a.send(long)
		synctest.Wait()
		require.Equal(t, strings.Join(late, " "), "3 "+long)
	})
}

// Later frames and the end of the link wait for a task, whose error ends the reader.
func TestLocalPassesDeclinedFramesToATask(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b := newLocalEnds()
		defer a.out.Close()
		var task func()
		var handled []string
		var failure error
		a.out.conn.(*Local).OfferTasksTo(func(run func()) bool { task = run; return true })
		b.in.SetTaskHandler(func(batch [][]byte) error {
			handled = append(append(handled, "task:"), texts(t, batch)...)
			return failure
		})
		b.serve(func([][]byte) (int, error) { return 0, nil }, func(batch [][]byte) {
			handled = append(append(handled, "reader:"), texts(t, batch)...)
		})
		synctest.Wait()
		a.send("1", "2")
		a.send("3")
		synctest.Wait()
		require.Equal(t, len(handled), 0)
		task()
		synctest.Wait()
		require.Equal(t, strings.Join(handled, " "), "task: 1 2 reader: 3")

		failure = errors.New("the disk failed")
		a.send("4")
		a.out.Close()
		synctest.Wait()
		task()
		<-b.done
		require.ErrorIs(t, b.err, failure)
	})
}

// The handlers share unguarded state, so the race detector sees any overlap of them.
func TestLocalKeepsOrder(t *testing.T) {
	const writers, each = 4, 3000
	a, b := newLocalEnds()
	var due [writers]int
	handle := func(batch [][]byte) {
		for _, text := range texts(t, batch) {
			w, number := text[0]-'0', strings.TrimSpace(text[1:])
			if number != strconv.Itoa(due[w]) {
				t.Errorf("frame %s of writer %d came where %d was due", number, w, due[w])
			}
			due[w]++
		}
	}
	a.out.conn.(*Local).OfferTasksTo(func(run func()) bool {
		accepted := rand.N(2) == 0
		if accepted {
			go run()
		}
		return accepted
	})
	b.in.SetTaskHandler(func(batch [][]byte) error { handle(batch); return nil })
	b.serve(func(batch [][]byte) (int, error) {
		n := rand.N(len(batch) + 1)
		handle(batch[:n])
		return n, nil
	}, handle)
	var all sync.WaitGroup
	for w := range writers {
		all.Go(func() {
			for i := range each {
				padding := 0
				if i%500 == 499 {
					padding = rand.N(2 * localCapacity)
				}
				a.send(strconv.Itoa(w) + strconv.Itoa(i) + strings.Repeat(" ", padding))
			}
		})
	}
	all.Wait()
	a.out.FinishWithin(time.Minute)
	<-b.done
	require.ErrorIs(t, b.err, io.EOF)
	require.Equal(t, due, [writers]int{each, each, each, each})
}

func TestLocalCarriesLargeFrames(t *testing.T) {
	a, b := newLocalEnds()
	value := bytes.Repeat([]byte("0123456"), 3*localCapacity/7)
	var got []wire.Frame
	b.serveAll(func(batch [][]byte) {
		for _, frame := range batch {
			var f wire.Frame
			require.NoError(t, wire.Decode(bytes.Clone(frame), &f))
			got = append(got, f)
		}
	})
	head := wire.Frame{Type: wire.Apply, RequestID: 7, Key: []byte("k"), Head: kv.Head{Kind: kv.Live, Length: uint32(len(value))}}
	a.out.AppendLarge(wire.AppendUnsealed(nil, &head), value)
	a.send("small")
	a.out.FinishWithin(time.Minute)
	<-b.done
	require.Equal(t, len(got), 2)
	require.Equal(t, string(got[0].Value), "small")
	require.Equal(t, bytes.Equal(got[1].Value, value), true)
	require.Equal(t, b.in.Chunks() > 1, true)
}

// A reader that is busy holds the data back in the outbox, and blocks no Flush.
func TestLocalBackpressure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const count = 4 * localCapacity >> 10
		a, b := newLocalEnds()
		resume, got := make(chan struct{}), 0
		b.serve(nil, func(batch [][]byte) { <-resume; got += len(batch) })
		for range count {
			a.send(strings.Repeat("x", 1<<10))
		}
		synctest.Wait()
		require.Equal(t, a.out.Written() <= localCapacity+readSize, true)
		close(resume)
		synctest.Wait()
		require.Equal(t, got, count)
		a.out.Close()
	})
}

// Two handlers that answer each other without end neither deadlock nor grow the stack.
func TestLocalRecursionIsBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b := newLocalEnds()
		var depth, left atomic.Int64
		left.Store(10000)
		for _, e := range []*localEnd{a, b} {
			e.serveAll(func(batch [][]byte) {
				defer depth.Add(-1)
				if depth.Add(1) > 2 {
					t.Error("a handler has run within itself")
				}
				if len(batch) > 0 && left.Add(-1) > 0 {
					e.send("again")
				}
			})
		}
		synctest.Wait()
		a.send("first")
		synctest.Wait()
		require.Equal(t, left.Load(), 0)
		a.out.Close()
	})
}

// Next reports each cause of the end without a further write, and only after the inline call has returned.
func TestLocalEndsAfterInlineCall(t *testing.T) {
	failure := errors.New("the handler has failed")
	for name, c := range map[string]struct {
		follows []byte
		during  func(a, b *localEnd) error
		want    string
	}{
		"closed":      {nil, func(_, b *localEnd) error { b.out.Close(); return nil }, net.ErrClosed.Error()},
		"peer closed": {nil, func(a, _ *localEnd) error { a.out.Close(); return nil }, io.EOF.Error()},
		"interrupted": {nil, func(_, b *localEnd) error { b.in.Interrupt(); return nil }, errInterrupted.Error()},
		"failed":      {nil, func(_, _ *localEnd) error { return failure }, failure.Error()},
		"malformed":   {frames(9, "out of order"), func(_, _ *localEnd) error { return nil }, "sequence"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				a, b := newLocalEnds()
				b.serve(func(batch [][]byte) (int, error) {
					err := c.during(a, b)
					synctest.Wait()
					require.Equal(t, b.err, nil)
					return len(batch), err
				}, func([][]byte) {})
				synctest.Wait()
				a.out.Append(append(frames(1, "first"), c.follows...))
				a.out.Flush()
				<-b.done
				require.ErrorContains(t, b.err, c.want)
			})
		})
	}
}

func TestLocalDeliversLastFrameAfterClose(t *testing.T) {
	a, b := newLocalEnds()
	a.send("goodbye")
	a.out.FinishWithin(time.Minute)
	b.send("too late")
	next(t, b.in, "goodbye")
	fails(t, b.in, io.EOF.Error())
}

func TestLocalFinishGivesUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, _ := newLocalEnds()
		a.send(strings.Repeat("x", 2*localCapacity))
		synctest.Wait()
		a.out.FinishWithin(time.Second)
		<-a.out.Done()
	})
}

func TestLocalEndsAtAnyMoment(t *testing.T) {
	for round := range 90 {
		a, b := newLocalEnds()
		var handled atomic.Int64
		end := []func(){a.out.Close, b.in.Interrupt, func() { a.out.FinishWithin(time.Minute); b.out.FinishWithin(time.Minute) }}[round%3]
		var all sync.WaitGroup
		for _, e := range []*localEnd{a, b} {
			e.serveAll(func(batch [][]byte) {
				n := handled.Add(1)
				if n == int64(1+round/3) {
					go end()
				}
				if len(batch) > 0 && n < 60 {
					e.send(strings.Repeat("x", rand.N(2*maxInlineBytes)))
				}
			})
			all.Go(func() { e.send("first"); <-e.done })
		}
		all.Wait()
	}
}
