//go:build !portable

package respserver

import (
	"crypto/tls"
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/distributedstorage/ds/internal/command/jobs"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/frontend/receipt"
	"github.com/distributedstorage/ds/internal/frontend/resp"
	"github.com/distributedstorage/ds/internal/ops/config"
	"github.com/distributedstorage/ds/internal/sys/certs"
	"github.com/distributedstorage/ds/internal/test/require"
	"github.com/distributedstorage/ds/internal/transport/netpoll"
)

// withJobQueue makes q a job queue whose jobs no window confirms.
func withJobQueue(c *Config) {
	c.Settings.Jobs.Declared, c.Settings.RedeliverMillis = []string{"q"}, 60*minute
	c.Submit = c.Engine.(*mapEngine).Submit
}

// popJob has the worker pop from q, and returns its connection with the job ready for a Flush. The engine
// holds further replies.
func popJob(e *mapEngine, worker *testClient) *Conn {
	return takeJobWith(e, worker, "RPOP q", jobs.ByClose)
}

func takeJobWith(e *mapEngine, worker *testClient, command string, r jobs.Receipt) *Conn {
	e.holdReplies()
	worker.send(command + "\r\n")
	<-e.arrived
	e.mu.Lock()
	defer e.mu.Unlock()
	job := e.held[0]
	job.r.Delivery, job.r.Receipt, e.held = 1, r, nil
	c := e.clients[job.r.Conn].(*Conn)
	c.Reply(&job.r, job.body)
	return c
}

// countConfirmedAfterReset resets the worker's connection, and returns the number of confirmed jobs.
func countConfirmedAfterReset(s *Server, e *mapEngine, worker *testClient) int64 {
	others, tcp := s.ConnCount()-1, netpoll.TCPConnOf(worker.conn)
	require.NoError(worker.t, tcp.SetLinger(0))
	require.NoError(worker.t, tcp.Close())
	require.Eventually(worker.t, "the worker's connection has ended", func() bool { return s.ConnCount() == others })
	return e.confirmedJobs.Load()
}

type writerFunc func()

func (f writerFunc) OnWritten(int, error) { f() }

// A worker can read its job and pop again before the writer has counted the reply as written. The reset that
// follows leaves the last reply unacknowledged, and TLS makes that reply longer than it is in the output.
func TestPopConfirmsAJobBeforeItsWriteReturns(t *testing.T) {
	dir := t.TempDir()
	require.Success(t)(certs.Generate(dir, []string{"127.0.0.1"}))
	pair, err := tls.LoadX509KeyPair(filepath.Join(dir, certs.CertFile), filepath.Join(dir, certs.KeyFile))
	require.NoError(t, err)
	s, e := startPort(t, func(c *Config) {
		withJobQueue(c)
		c.TLS, c.Settings.TLSPort = &tls.Config{Certificates: []tls.Certificate{pair}}, "127.0.0.1:0"
	})
	dial(t, s).expect("LPUSH q j", ":1")
	producer := s.connections()[0].socket
	conn := tls.Client(require.Dial(t, s.TLSAddr().String()), &tls.Config{InsecureSkipVerify: true})
	worker := newTestClient(t, conn)
	worker.expect("PING", "+PONG")
	c := popJob(e, worker)

	var batch netpoll.WriteBatch // it makes all writes before it reports the first
	batch.Add(producer, []byte("+OK\r\n"), writerFunc(func() {
		worker.want("$1", "j")
		worker.send("RPOP q\r\n")
		<-e.arrived
	}))
	c.Flush(&batch)
	batch.Write()
	e.release()
	worker.want("$-1")
	require.Equal(t, countConfirmedAfterReset(s, e, worker), 1)
}

func TestPopConfirmsNoJobWhoseWriteIsBlocked(t *testing.T) {
	s, e := startPort(t, withJobQueue)
	conn, accepted := require.TCPPair(t)
	require.NoError(t, conn.(*net.TCPConn).SetReadBuffer(32<<10))
	require.NoError(t, accepted.(*net.TCPConn).SetWriteBuffer(128<<10))
	s.serveConn(accepted)
	worker, job := newTestClient(t, conn), strings.Repeat("j", 768<<10)
	length := fmt.Sprint("$", len(job))
	worker.expect("*3\r\n$5\r\nLPUSH\r\n$1\r\nq\r\n"+length+"\r\n"+job, ":1")
	c := popJob(e, worker)
	flushAll(map[Replies]bool{c: true})
	require.Eventually(t, "the worker's buffer is full", func() bool { return c.out.Written() > 128<<10 })

	worker.send("RPOP q\r\n")
	<-e.arrived
	e.release()
	worker.want(length, job, "$-1")
	require.Equal(t, countConfirmedAfterReset(s, e, worker), 0)
}

func TestHiddenPeersAreReportedAtTheFirstJob(t *testing.T) {
	require.Equal(t, netpoll.CanInspectPeers(), true)
	var reports atomic.Int64
	s, e := startPort(t, func(c *Config) {
		withJobQueue(c)
		c.canInspectPeers = func() bool { return false }
		c.Observe = func(e Event) {
			if e.Kind == EventPeersHidden {
				reports.Add(1)
			}
		}
	})
	worker := dial(t, s)
	worker.expect("LPUSH q j", ":1")
	require.Equal(t, reports.Load(), 0)
	flushAll(map[Replies]bool{popJob(e, worker): true})
	require.Eventually(t, "the report", func() bool { return reports.Load() == 1 })
}

// With a probe each second, the kernel would end an idle connection after a short outage.
func TestOnlyAClientWithAJobIsProbed(t *testing.T) {
	s, e := startPort(t, withJobQueue)
	conn, accepted := require.TCPPair(t)
	socket, err := accepted.(*net.TCPConn).SyscallConn()
	require.NoError(t, err)
	var fd int
	require.NoError(t, socket.Control(func(own uintptr) { fd, err = unix.Dup(int(own)) }))
	require.NoError(t, err)
	defer unix.Close(fd)
	awaitInterval := func(seconds int) {
		require.Eventually(t, fmt.Sprint("the probes' interval is ", seconds), func() bool {
			got, _ := unix.GetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_KEEPINTVL)
			return got == seconds
		})
	}
	s.serveConn(accepted)
	worker := newTestClient(t, conn)
	worker.expect("LPUSH q j", ":1")
	flushAll(map[Replies]bool{popJob(e, worker): true})
	worker.want("$1", "j")
	awaitInterval(1)
	worker.send("RPOP q\r\n")
	<-e.arrived
	e.release()
	awaitInterval(15)
}

// A worker gives up while a pause holds its command. If that is its next pop, it has finished its job. Any other
// command may be its record of the job, which never runs.
func TestWorkerLeavesDuringAPause(t *testing.T) {
	for held, confirmed := range map[string]int64{"SET started j": 0, "RPOP q": 1} {
		s, e := startPort(t, withJobQueue)
		admin, worker := dial(t, s), dial(t, s)
		admin.expect("LPUSH q j", ":1")
		c := popJob(e, worker)
		e.release()
		flushAll(map[Replies]bool{c: true})
		worker.want("$1", "j")
		admin.expect("CLIENT PAUSE 3600000 WRITE", "+OK")
		worker.send(held + "\r\n")
		require.Eventually(t, "the command is held", func() bool { return s.pausedClients() == 1 })
		worker.conn.Close()
		require.Eventually(t, "the worker is gone", func() bool { return s.ConnCount() == 1 })
		require.Equal(t, e.confirmedJobs.Load(), confirmed)
	}
}

// A scheduler has done its part in time, so its window must not end while the store or a pause delays its push. A
// pause also delays a worker that records its job on another connection.
func TestDelayedRecordKeepsAJob(t *testing.T) {
	for name, delay := range map[string]func(s *Server, e *mapEngine, worker *testClient) (end func()){
		"by the store": func(_ *Server, e *mapEngine, worker *testClient) func() {
			worker.send("LPUSH next j\r\n")
			<-e.arrived
			return e.release
		},
		"by a pause": func(s *Server, _ *mapEngine, _ *testClient) func() {
			(*host)(s).Pause(60*minute, false)
			return (*host)(s).Unpause
		},
	} {
		t.Run(name, func(t *testing.T) {
			s, e := startPort(t, withJobQueue)
			near, far, err := netpoll.Pair() // a Unix socket is never silent
			require.NoError(t, err)
			defer near.Close()
			s.serveConn(far)
			worker := newTestClient(t, near)
			c := takeJobWith(e, worker, `EVAL "return 'j'" 1 q`, jobs.BySignOff)
			flushAll(map[Replies]bool{c: true})
			worker.want("$1", "j")
			passWindows := func() {
				for range 3 {
					s.tickReceipts([]*Conn{c}, s.Settings().RedeliverMillis)
				}
			}
			end := delay(s, e, worker)
			passWindows()
			require.Equal(t, e.confirmedJobs.Load(), 0)
			end()
			passWindows()
			require.Equal(t, e.confirmedJobs.Load(), 1)
		})
	}
}

// startWorker returns a client with one job, and its connection, which only the test ticks.
func startWorker(t *testing.T, r jobs.Receipt) (*Server, *mapEngine, *testClient, *Conn) {
	s, e := startPort(t, withJobQueue)
	near, far, err := netpoll.Pair() // a Unix socket is never silent
	require.NoError(t, err)
	t.Cleanup(func() { near.Close() })
	s.serveConn(far)
	worker := newTestClient(t, near)
	worker.expect("LPUSH q j", ":1")
	c := takeJobWith(e, worker, "RPOP q", r)
	c.mu.Lock()
	c.mu.jobs.watched = true
	c.mu.Unlock()
	e.release()
	flushAll(map[Replies]bool{c: true})
	worker.want("$1", "j")
	worker.expect("PING", "+PONG") // the job's reply now counts as written
	s.tickReceipts([]*Conn{c}, 0)
	return s, e, worker, c
}

func TestVerdictDependsOnTheReceipt(t *testing.T) {
	const write, pop, window, closes, record = "SET k v", "RPOP q", "window", "close", "record"
	for name, c := range map[string]struct {
		receipt             jobs.Receipt
		steps               []string
		confirmed, released int64
	}{
		"close":                    {jobs.ByClose, []string{closes}, 1, 0},
		"close after a command":    {jobs.ByCommand, []string{closes}, 1, 0}, // startWorker has sent one
		"close for a sign-off":     {jobs.BySignOff, []string{closes}, 0, 1},
		"write for a sign-off":     {jobs.BySignOff, []string{write, closes}, 1, 0},
		"window for a sign-off":    {jobs.BySignOff, []string{window}, 1, 0},
		"close after a write":      {jobs.ByWindow, []string{write, closes}, 0, 1},
		"close without a record":   {jobs.ByRecord, []string{window, closes}, 0, 1},
		"close after the record":   {jobs.ByRecord, []string{record, closes}, 0, 0},
		"pop without a record":     {jobs.ByRecord, []string{write, pop}, 1, 0},
		"wait for a semaphore":     {jobs.ByWindow, []string{"BRPOP semaphore 0.001", closes}, 0, 1},
		"next pop of Celery":       {jobs.ByRecord, []string{"BRPOP celery 0.001"}, 1, 0},
		"deleted job":              {jobs.ByChildRecord, []string{"EXISTS j", pop}, 1, 0},
		"child is slow":            {jobs.ByChildRecord, []string{write, window}, 0, 0},
		"child has failed":         {jobs.ByChildRecord, []string{write, pop, pop, window, "PING"}, 0, 1},
		"child has recorded":       {jobs.ByChildRecord, []string{write, record, pop, window}, 0, 0},
		"child has recorded, late": {jobs.ByChildRecord, []string{write, pop, record, window}, 0, 0},
	} {
		t.Run(name, func(t *testing.T) {
			s, e, worker, conn := startWorker(t, c.receipt)
			for _, action := range c.steps {
				switch action {
				case window:
					s.tickReceipts([]*Conn{conn}, s.Settings().RedeliverMillis)
				case record:
					conn.Reply(&step.Reply{Code: step.ReplyRecorded, Delivery: 1}, nil)
				case closes:
					require.NoError(t, worker.conn.Close())
					require.Eventually(t, "the input has ended", func() bool {
						conn.mu.Lock()
						defer conn.mu.Unlock()
						return conn.mu.session.InputEnded()
					})
					s.tickReceipts([]*Conn{conn}, receipt.CloseMillis)
				default:
					worker.send(action + "\r\n")
					worker.line()
				}
			}
			require.Equal(t, e.confirmedJobs.Load(), c.confirmed)
			require.Equal(t, e.releasedJobs.Load(), c.released)
		})
	}
}

// A worker whose job is confirmed may still be running it, and needs the store until its next pop.
func TestPlannedStopWaitsUntilTheNextPop(t *testing.T) {
	s, _, worker, c := startWorker(t, jobs.ByRecord)
	dial(t, s).expect("RPOP q", "$-1")
	s.holdPops(s.connections())
	c.Reply(&step.Reply{Code: step.ReplyRecorded, Delivery: 1}, nil)
	worker.expect("SET result 1", "+OK")
	require.Equal(t, c.isWorking(), true)
	worker.send("RPOP q\r\n")
	require.Eventually(t, "no client works", func() bool { return !slices.ContainsFunc(s.connections(), (*Conn).isWorking) })
}

func TestFollowerReportsOnEachOfItsClients(t *testing.T) {
	follower := resp.Router{
		LaggingClients: map[string]int64{"b:1": 0, "d:1": 7}, SilentClients: []string{"a:1", "b:1", "e:1"},
	}
	for addr, want := range map[string]receipt.Tick{
		"a:1": {Silent: true}, "b:1": {Silent: true, ProxyLags: true}, "c:1": {},
		"d:1": {ProxyLags: true, ProxyAcked: 7}, "e:1": {Silent: true},
	} {
		var got, whileAway receipt.Tick
		addProxyReport(&got, &follower, addr)
		require.Equal(t, got, want)
		addProxyReport(&whileAway, &resp.Router{State: "away"}, addr)
		require.Equal(t, whileAway, receipt.Tick{Silent: true, ProxyLags: true})
	}
}

// The leader's kernel hears the follower, so only the follower can tell that a worker's host is gone.
func TestWorkerBehindAFollowerIsJudgedByThatFollower(t *testing.T) {
	const follower = 2
	near, far := require.TCPPair(t)
	addr := far.RemoteAddr().String()
	var isSilent atomic.Bool
	s, e := startPort(t, func(c *Config) {
		withJobQueue(c)
		c.Routers = func() []resp.Router {
			routers := make([]resp.Router, follower+1)
			if isSilent.Load() {
				routers[follower].SilentClients = []string{addr}
			}
			return routers
		}
	})
	via := netpoll.ProxyAddr{Addr: far.LocalAddr(), Proxy: follower}
	s.serveConn(&netpoll.Proxied{Conn: far, Remote: far.RemoteAddr(), Local: via})
	worker := newTestClient(t, near)
	worker.expect("LPUSH q j", ":1")
	c := popJob(e, worker)
	e.release()
	flushAll(map[Replies]bool{c: true})
	worker.want("$1", "j")
	s.tickReceipts([]*Conn{c}, receipt.AnswerMillis)
	require.Equal(t, fmt.Sprint(s.ProbedClients()), "[[] [] ["+addr+"]]")

	isSilent.Store(true)
	s.tickReceipts([]*Conn{c}, s.Settings().RedeliverMillis)
	require.Equal(t, c.isCutOff(), true)
	require.Equal(t, e.confirmedJobs.Load(), 0)
}

func TestPlannedStopKeepsALongWindow(t *testing.T) {
	const long = time.Hour
	for window, atAStop := range map[time.Duration]time.Duration{
		config.DefaultRedeliverWindow: stopWindow, long: long,
	} {
		s, _ := startPort(t, func(c *Config) {
			withJobQueue(c)
			c.Settings.RedeliverMillis = window.Milliseconds()
		})
		dial(t, s).expect("PING", "+PONG")
		c := s.connections()[0]
		require.Equal(t, c.chooseWindowMillis(), window.Milliseconds())
		s.AwaitReceipts(nil)
		require.Equal(t, c.chooseWindowMillis(), atAStop.Milliseconds())
	}
}

// A demotion holds pops. Afterwards the port must serve them again, since the store may be promoted.
func TestPlannedDemotionHoldsPopsOnlyWhileItLasts(t *testing.T) {
	demoting, proceed := make(chan struct{}), make(chan struct{})
	s, _ := startPort(t, func(c *Config) {
		withJobQueue(c)
		submit := c.Submit
		c.Submit = func(in []step.Input) {
			if len(in) == 1 && in[0].Op == step.OpStandby {
				close(demoting)
				<-proceed
			}
			submit(in)
		}
	})
	finish := sync.OnceFunc(func() { close(proceed) })
	defer finish()
	admin := dial(t, s)
	admin.send("DS STANDBY DEMOTE place\r\n")
	<-demoting
	worker := dial(t, s)
	worker.expect("CLIENT SETNAME dsctl", "+OK") // or the switchover would hold all its commands
	worker.expect("LPUSH q j\r\nRPOP q", ":1")
	require.Eventually(t, "the pop is held", func() bool { return s.connections()[1].describe(0).Paused })
	finish()
	admin.want("+OK")
	require.Eventually(t, "the worker is dismissed", func() bool { return s.ConnCount() == 1 })
	require.Equal(t, s.connections()[0].isStopPlanned(), false)
}

// Neither the time of the linger nor the close that ends it shows that the worker has read its job.
func TestLingerConfirmsNoJob(t *testing.T) {
	for _, closes := range []bool{false, true} {
		s, e := startPort(t, withJobQueue)
		worker := dial(t, s)
		worker.expect("LPUSH q j", ":1")
		c := popJob(e, worker)
		e.release()
		flushAll(map[Replies]bool{c: true})
		c.stop()
		require.Eventually(t, "the linger", func() bool { return c.getLinger() >= lingerRunning })
		if closes {
			require.NoError(t, netpoll.TCPConnOf(worker.conn).CloseWrite())
		}
		for range 2 { // the first tick would start the window
			s.tickReceipts([]*Conn{c}, s.Settings().RedeliverMillis)
		}
		require.Eventually(t, "the worker's connection has ended", func() bool { return s.ConnCount() == 0 })
		require.Equal(t, e.confirmedJobs.Load(), 0)
	}
}
