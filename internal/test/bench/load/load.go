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

// patience is for an answer, or for a connection.
const patience = 30 * time.Second

// Plan is what the clients do.
type Plan struct {
	Addr        netip.AddrPort
	Connections int
	Work

	// For is how long requests are sent. 0 = until each key had its turn, in order.
	For time.Duration

	// Enough ends the requests before For is over. nil = nothing does.
	Enough func() bool

	// Rate is how many requests are due each second, whether the earlier ones were answered or not.
	// 0 = each connection sends the next one when it has its answer.
	Rate float64
}

// Outcome is what came of a plan. All requests were answered.
type Outcome struct {
	Commands int
	Took     time.Duration
	Waits    []time.Duration // sorted; of each request, from when it was due
}

// Quantile is the time within which so much of all requests were answered; 1 = the longest.
func (o *Outcome) Quantile(q float64) time.Duration {
	return o.Waits[min(int(q*float64(len(o.Waits))), len(o.Waits)-1)]
}

// run is a plan under way.
type run struct {
	Plan
	began   time.Time
	batch   *batch
	epoll   int
	idle    []*connection
	busy    int
	sent    int // requests
	outcome Outcome
	drawn   []int // keys, drawn beforehand if the work is skewed
}

// connection has at most one request under way.
type connection struct {
	fd   int
	due  time.Duration // since the beginning
	read int           // bytes of the answer
}

// Run carries a plan out.
func Run(p Plan) (*Outcome, error) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	r := &run{Plan: p, batch: newBatch(p.Work), drawn: p.drawn()}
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
	slices.Sort(r.outcome.Waits)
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

// serve sends what is due and takes answers, until all is answered.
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

// send starts the requests that are due, as far as there are connections. It gives the time until
// the next one is due, 0 if that depends on answers only.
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
		c.due, c.read = due, 0
		if err := r.request(c); err != nil {
			return 0, err
		}
	}
	return 0, nil
}

func (r *run) request(c *connection) error {
	for i := range r.batch.names {
		key := r.sent*r.Depth + i
		if r.For > 0 {
			key = r.draw(key)
		}
		r.batch.name(i, key%r.Keys)
	}
	r.sent++
	r.busy++
	for rest := r.batch.request; len(rest) > 0; {
		n, err := unix.Write(c.fd, rest) // it waits for room: the party reads while we write
		if err != nil && err != unix.EINTR {
			return err
		}
		rest = rest[max(n, 0):]
	}
	return nil
}

// await waits for answers, for so long at most if it is not 0. Epoll by itself counts in
// milliseconds, which is too coarse for what is due.
func (r *run) await(events []unix.EpollEvent, most time.Duration) (int, error) {
	limit := int(patience.Milliseconds())
	if most > 0 {
		until := unix.NsecToTimespec(int64(most))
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
	case n == 0 && err == nil && most == 0:
		return 0, fmt.Errorf("no answer within %v", patience)
	}
	return n, err
}

func (r *run) receive(c *connection) error {
	n, err := unix.Read(c.fd, r.batch.received)
	switch {
	case err == unix.EINTR:
		return nil
	case err != nil:
		return err
	case n == 0:
		return fmt.Errorf("the connection was closed")
	}
	if err := r.batch.check(c.read, n); err != nil {
		return err
	}
	if c.read += n; c.read == len(r.batch.answer) {
		r.outcome.Waits = append(r.outcome.Waits, time.Since(r.began)-c.due)
		r.idle = append(r.idle, c)
		r.busy--
	}
	return nil
}
