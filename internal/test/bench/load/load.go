//go:build linux

package load

import (
	"fmt"
	"net/netip"
	"runtime"
	"slices"
	"time"

	"golang.org/x/sys/unix"
)

// replyTimeout bounds the wait for a reply.
const replyTimeout = 30 * time.Second

// Plan describes one run of the load generator.
type Plan struct {
	Addr        netip.AddrPort
	Connections int
	Work

	// For is how long to send requests. If it is 0, each key is used once, in order.
	For time.Duration

	// Enough, if set, ends the run early by returning true.
	Enough func() bool

	// Rate is the open-loop request rate per second, regardless of outstanding replies. If it is 0, each
	// connection sends its next request on receiving a reply.
	Rate float64
}

// Outcome is the result of a run in which every request succeeded.
type Outcome struct {
	Commands  int
	Took      time.Duration
	Latencies []time.Duration // sorted request latencies, from the scheduled time
}

// Quantile returns the q-quantile of the latencies. 1 gives the maximum.
func (o *Outcome) Quantile(q float64) time.Duration {
	return o.Latencies[min(int(q*float64(len(o.Latencies))), len(o.Latencies)-1)]
}

// run is the state of a running plan.
type run struct {
	Plan
	began   time.Time
	batches []*batch
	epoll   int
	idle    []*connection
	busy    int
	sent    int // requests, not counting the later ones of a serial operation
	outcome Outcome
	drawn   []int // see precomputeKeys
}

// connection has at most one request in flight.
type connection struct {
	fd      int
	due     time.Duration // scheduled time of the request, since the run began
	read    int           // reply bytes received
	number  int           // of the request among all that were sent
	batch   int           // index of the request in run.batches
	replies replyCounter
}

// Run executes a plan.
func Run(p Plan) (*Outcome, error) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	r := &run{Plan: p, batches: newBatches(p.Work), drawn: p.precomputeKeys()}
	var err error
	if r.epoll, err = unix.EpollCreate1(unix.EPOLL_CLOEXEC); err != nil {
		return nil, err
	}
	defer unix.Close(r.epoll)
	all := make([]connection, p.Connections)
	for i := range all {
		c := &all[i]
		if c.fd, err = dial(p.Addr); err != nil {
			return nil, fmt.Errorf("connecting to %v: %w", p.Addr, err)
		}
		defer unix.Close(c.fd)
		event := unix.EpollEvent{Events: unix.EPOLLIN, Fd: int32(i)}
		if err := unix.EpollCtl(r.epoll, unix.EPOLL_CTL_ADD, c.fd, &event); err != nil {
			return nil, err
		}
		r.idle = append(r.idle, c)
	}
	r.began = time.Now()
	if err := r.serve(all); err != nil {
		return nil, fmt.Errorf("%v: %w", p.Addr, err)
	}
	r.outcome.Took = time.Since(r.began)
	r.outcome.Commands = r.sent * p.Depth
	slices.Sort(r.outcome.Latencies)
	return &r.outcome, nil
}

func dial(addr netip.AddrPort) (int, error) {
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return 0, err
	}
	if err := unix.Connect(fd, &unix.SockaddrInet4{Port: int(addr.Port()), Addr: addr.Addr().As4()}); err != nil {
		unix.Close(fd)
		return 0, err
	}
	return fd, unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_NODELAY, 1)
}

// serve runs the event loop until every request has its reply.
func (r *run) serve(all []connection) error {
	events := make([]unix.EpollEvent, len(all))
	for {
		wait, err := r.send()
		if err != nil {
			return err
		}
		if wait == 0 && r.busy == 0 {
			return nil
		}
		n, err := r.await(events, wait)
		if err != nil {
			return err
		}
		for _, e := range events[:n] {
			if err := r.receive(&all[e.Fd]); err != nil {
				return err
			}
		}
	}
}

// send sends the requests that are due, while connections are idle. It returns the time until the next one
// is due, or 0 if only replies are awaited.
func (r *run) send() (time.Duration, error) {
	for len(r.idle) > 0 {
		now := time.Since(r.began)
		due := now
		if r.Rate > 0 {
			due = time.Duration(float64(r.sent) / r.Rate * float64(time.Second))
		}
		switch {
		case r.For == 0 && r.sent*r.Depth >= r.Keys, r.For > 0 && due >= r.For, r.Enough != nil && r.Enough():
			return 0, nil
		case due > now:
			return due - now, nil
		}
		c := r.idle[len(r.idle)-1]
		r.idle = r.idle[:len(r.idle)-1]
		c.due, c.number, c.batch = due, r.sent, 0
		r.sent++
		r.busy++
		if err := r.request(c); err != nil {
			return 0, err
		}
	}
	return 0, nil
}

func (r *run) request(c *connection) error {
	b := r.batches[c.batch]
	for i, offset := range b.keyOffsets {
		key := c.number*r.Depth + i
		if r.For > 0 {
			key = r.draw(key)
		}
		b.setKey(offset, key%r.Keys)
	}
	for _, offset := range b.ownOffsets {
		b.setKey(offset, c.number)
	}
	c.read, c.replies.left = 0, b.replies
	for rest := b.request; len(rest) > 0; {
		n, err := unix.Write(c.fd, rest) // blocks; the target reads concurrently
		if err != nil && err != unix.EINTR {
			return err
		}
		rest = rest[max(n, 0):]
	}
	return nil
}

// await waits for replies, for at most timeout if that is not 0. It uses ppoll for this, because epoll's
// millisecond resolution is too coarse.
func (r *run) await(events []unix.EpollEvent, timeout time.Duration) (int, error) {
	limit := int(replyTimeout.Milliseconds())
	if timeout > 0 {
		until := unix.NsecToTimespec(int64(timeout))
		_, err := unix.Ppoll([]unix.PollFd{{Fd: int32(r.epoll), Events: unix.POLLIN}}, &until, nil)
		if err != nil && err != unix.EINTR {
			return 0, err
		}
		limit = 0
	}
	n, err := unix.EpollWait(r.epoll, events, limit)
	switch {
	case err == unix.EINTR:
		return 0, nil
	case n == 0 && err == nil && timeout == 0:
		return 0, fmt.Errorf("no reply within %v", replyTimeout)
	}
	return n, err
}

func (r *run) receive(c *connection) error {
	b := r.batches[c.batch]
	n, err := unix.Read(c.fd, b.received)
	switch {
	case err == unix.EINTR:
		return nil
	case err != nil:
		return err
	case n == 0:
		return fmt.Errorf("the connection was closed")
	}
	if done, err := b.consume(c, n); !done || err != nil {
		return err
	}
	if c.batch++; c.batch < len(r.batches) {
		return r.request(c)
	}
	r.outcome.Latencies = append(r.outcome.Latencies, time.Since(r.began)-c.due)
	r.idle = append(r.idle, c)
	r.busy--
	return nil
}

// consume checks n bytes that c has received, and reports whether they complete the reply.
func (b *batch) consume(c *connection, n int) (done bool, err error) {
	if b.replies > 0 {
		return c.replies.consume(b.received[:n])
	}
	err = b.check(c.read, n)
	c.read += n
	return c.read == len(b.reply), err
}
