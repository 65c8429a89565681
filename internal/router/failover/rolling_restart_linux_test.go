package failover

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/distributedstorage/ds/internal/test/require"
)

// busyProducer behaves like ioredis in a loaded web server. It sends ten commands, 3 ms apart, and only then reads.
// When a write or a read fails, it reconnects, and resends all commands without a reply.
type busyProducer struct {
	addr, queue string
	sent        int
	answered    atomic.Int64
}

// run pushes the numbers from 0 on until ctx ends, and then waits for its replies.
func (p *busyProducer) run(ctx context.Context, t *testing.T) {
	for t.Context().Err() == nil && (ctx.Err() == nil || p.hasUnanswered()) {
		if conn, err := net.Dial("tcp", p.addr); err == nil {
			p.serve(ctx, conn)
			conn.Close()
		}
		<-time.After(20 * time.Millisecond) //lint:duration paces the reconnections
	}
}

func (p *busyProducer) hasUnanswered() bool { return int(p.answered.Load()) < p.sent }

// serve returns when the connection fails, or the work is done.
func (p *busyProducer) serve(ctx context.Context, conn net.Conn) {
	push := func(n int) bool {
		_, err := fmt.Fprintf(conn, "RPUSH %s %d\r\n", p.queue, n)
		return err == nil
	}
	for n := int(p.answered.Load()); n < p.sent; n++ {
		if !push(n) {
			return
		}
	}
	for in := bufio.NewReader(conn); ctx.Err() == nil || p.hasUnanswered(); {
		for i := 0; i < 10 && ctx.Err() == nil; i++ {
			if p.sent++; !push(p.sent - 1) {
				return
			}
			<-time.After(3 * time.Millisecond) //lint:duration paces the load
		}
		if !p.readReplies(conn, in) {
			return
		}
	}
}

// readReplies reads what has arrived, and reports whether the connection is still usable.
func (p *busyProducer) readReplies(conn net.Conn, in *bufio.Reader) bool {
	_ = conn.SetReadDeadline(time.Now().Add(5 * time.Millisecond)) //lint:duration the next turn reads later replies
	for {
		b, err := in.ReadByte()
		switch {
		case err != nil:
			return errors.Is(err, os.ErrDeadlineExceeded)
		case b == '-': // LOADING: the router has found no leader
			return false
		case b == '\n':
			p.answered.Add(1)
		}
	}
}

// The routers restart in the manual's order, and then the leader without a handover.
//
//test:timing
func TestRollingRestartDoublesNoWrite(t *testing.T) {
	s := start(t)
	lead, a, b := s.awaitServing()
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	var producers []*busyProducer
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	for n := range 2 * len(s.cfg) {
		p := &busyProducer{addr: s.cfg[n/2].Router.Clients, queue: fmt.Sprint("jobs", n)}
		producers = append(producers, p)
		running.Go(func() { p.run(ctx, t) })
	}
	awaitProgress := func() {
		for _, p := range producers {
			before := p.answered.Load()
			require.Eventually(t, "further replies", func() bool { return p.answered.Load() > before+20 })
		}
	}
	restart := func(n int) {
		awaitProgress()
		s.stop(n)
		s.start(n)
		s.awaitServing()
	}
	restart(a)
	restart(b)
	awaitProgress()
	require.NoError(t, s.client(lead).Do(t.Context(), "DS", "LEAD", a).Err())
	next := s.leaderAfter(lead)
	restart(lead)
	restart(next)
	awaitProgress()
	stop()
	running.Wait()
	for _, p := range producers {
		jobs, err := s.client(s.leader()).LRange(t.Context(), p.queue, 0, -1).Result()
		require.NoError(t, err)
		distinct := len(slices.Compact(slices.Sorted(slices.Values(jobs))))
		if len(jobs) != p.sent || distinct != p.sent {
			t.Errorf("%s: of %d jobs, %d are doubled and %d lost", p.queue, p.sent, len(jobs)-distinct, p.sent-distinct)
		}
	}
}
