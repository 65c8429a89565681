package integration

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/distributedstorage/ds/internal/sys/certs"
	"github.com/distributedstorage/ds/internal/test/load"
	"github.com/distributedstorage/ds/internal/test/require"
	"github.com/distributedstorage/ds/internal/test/testbed"
)

// requestBudget is half of the --large-budget of the stores in this file, in bytes.
const requestBudget = 32 << 20

// A client that has gone takes nothing, and one that ends its connection in order gets all of its replies.
func TestConnectionEnds(t *testing.T) {
	t.Parallel()
	r := startEndRig(t)
	r.checkEnds()
	r.run("slow reader behind QUIT", endRig.checkSlowReader)
}

func TestConnectionEndsOverEncryptedLinks(t *testing.T) {
	t.Parallel()
	r := startEndRig(t, "--tls-links")
	r.routes = slices.DeleteFunc(r.routes, func(via route) bool { return !via.proxied })
	r.checkEnds()
}

func (r endRig) checkEnds() {
	r.run("half-close without a pause", endRig.checkHalfClose)
	r.run("gone in a pause of writes", endRig.checkGoneInWritePause)
	r.run("gone in a pause of all commands", endRig.checkGoneInFullPause)
	r.run("gone while blocked and not read", func(r endRig) { r.checkGoneWhileNotRead(false) })
	r.run("gone while paused and not read", func(r endRig) { r.checkGoneWhileNotRead(true) })
	r.run("late command while the router has the reply", func(r endRig) { r.checkLateCommand(false) })
	r.run("late command while the kernel has the reply", func(r endRig) { r.checkLateCommand(true) })
}

// route is a way to reach the leader.
type route struct {
	name, address string
	proxied       bool
	tls           *tls.Config // nil for plaintext
}

// endRig is a store of three routers, with each route to its leader.
type endRig struct {
	*testing.T
	routes  []route
	servers []*testbed.Program
	admin   *redis.Client // has one connection, to the leader
	ops     string        // the leader's HTTP address
}

func startEndRig(t *testing.T, flags ...string) endRig {
	dir := t.TempDir()
	in := func(name string) string { return filepath.Join(dir, name) }
	require.Success(t)(certs.Generate(dir, []string{"127.0.0.1"}))
	config, err := certs.Client(in(certs.CAFile), "", "")
	require.NoError(t, err)
	config.ServerName = "127.0.0.1"
	flags = append(flags, "--tls-cert-file", in(certs.CertFile), "--tls-key-file", in(certs.KeyFile),
		"--large-budget", "64MiB", "--answer-budget", "64MiB", "--max-value", "16MiB")
	s := defineStore(t, testbed.Config{Dir: dir, Routers: 3, Flags: flags})
	for _, p := range s.Routers {
		p.Args = append(p.Args, "--tls-port", testbed.FreePort().String())
	}
	require.NoError(t, s.StartInSync(s.ctx))
	leader := s.leader()
	follower := s.Routers[(slices.Index(s.Routers, leader)+1)%len(s.Routers)]
	admin := load.PatientClient(leader.Flag("--clients"), 0)
	t.Cleanup(func() { admin.Close() })
	return endRig{T: t, servers: s.Servers, admin: admin, ops: leader.Flag("--ops"), routes: []route{
		{"leader", leader.Flag("--clients"), false, nil},
		{"leader-tls", leader.Flag("--tls-port"), false, config},
		{"follower", follower.Flag("--clients"), true, nil},
		{"follower-tls", follower.Flag("--tls-port"), true, config},
	}}
}

// run runs a subtest on a store without other clients.
func (r endRig) run(name string, check func(endRig)) {
	r.Run(name, func(t *testing.T) {
		r.T = t
		r.reset()
		check(r)
	})
}

func (r endRig) reset() {
	r.do("CLIENT", "UNPAUSE")
	r.do("CLIENT", "KILL", "TYPE", "normal")
	r.do("DEL", "before", "balance", "jobs")
}

func (r endRig) do(args ...any) {
	r.Helper()
	require.NoError(r, r.admin.Do(r.Context(), args...).Err())
}

func (r endRig) metric(name string) float64 {
	var m testbed.Metrics
	require.NoError(r, testbed.Retry(r.Context(), waitTimeout, "the leader has metrics", func(ctx context.Context) (err error) {
		m, err = testbed.ScrapeMetrics(ctx, r.ops)
		return err
	}))
	return m[name]
}

// awaitClients waits until no line of CLIENT LIST is pending, among those of the clients from dial.
func (r endRig) awaitClients(goal string, pending func(line string) bool) {
	r.Helper()
	require.NoError(r, testbed.Until(r.Context(), waitTimeout, goal, func(context.Context) (bool, string) {
		list, err := r.admin.ClientList(r.Context()).Result()
		require.NoError(r, err)
		var names []string
		for line := range strings.Lines(list) {
			if _, rest, named := strings.Cut(line, " name=via-"); named && pending(line) {
				names = append(names, strings.Fields(rest)[0])
			}
		}
		return len(names) == 0, fmt.Sprint("it waits for ", names)
	}))
}

func (r endRig) awaitHeld() {
	r.Helper()
	held := regexp.MustCompile(` flags=\w*b`)
	r.awaitClients("the commands are held", func(line string) bool { return !held.MatchString(line) })
}

func (r endRig) awaitGone() {
	r.Helper()
	r.awaitClients("the clients are gone", func(string) bool { return true })
}

// endingClient is a raw connection, with or without TLS.
type endingClient struct {
	net.Conn
	t    *testing.T
	tcp  *net.TCPConn
	name string
}

// dial connects with a small receive buffer, so that a reply which the client has not read stays with the router.
func (r endRig) dial(via route, purpose string) endingClient {
	r.Helper()
	dialer := net.Dialer{Control: func(_, _ string, raw syscall.RawConn) error {
		return raw.Control(func(fd uintptr) {
			require.NoError(r, syscall.SetsockoptInt(int(fd), syscall.SOL_SOCKET, syscall.SO_RCVBUF, 32<<10))
		})
	}}
	conn, err := dialer.Dial("tcp", via.address)
	require.NoError(r, err)
	r.Cleanup(func() { conn.Close() })
	require.NoError(r, conn.SetDeadline(time.Now().Add(3*waitTimeout)))
	c := endingClient{Conn: conn, t: r.T, tcp: conn.(*net.TCPConn), name: via.name + "/" + purpose}
	if via.tls != nil {
		c.Conn = tls.Client(conn, via.tls)
	}
	c.send("CLIENT SETNAME via-" + c.name + "\r\n")
	require.ReadText(r, c, "+OK\r\n")
	return c
}

func (c endingClient) send(text string) {
	c.t.Helper()
	require.Success(c.t)(io.WriteString(c, text))
}

func (c endingClient) halfClose() error { return c.Conn.(interface{ CloseWrite() error }).CloseWrite() }

func (c endingClient) reset() error {
	if err := c.tcp.SetLinger(0); err != nil {
		return err
	}
	return c.tcp.Close()
}

// wantRest reads until the connection ends.
func (c endingClient) wantRest(want string) {
	c.t.Helper()
	if got, err := io.ReadAll(c); string(got) != want {
		c.t.Errorf("%s: got %d bytes %.40q and %v, want %d bytes %.40q", c.name, len(got), got, err, len(want), want)
	}
}

func (r endRig) checkHalfClose() {
	for _, via := range r.routes {
		r.do("DEL", "balance")
		c := r.dial(via, "half-close")
		c.send("INCRBY balance 100\r\nLPUSH jobs a\r\nBRPOP jobs 0\r\nMULTI\r\nINCR balance\r\nEXEC\r\n" + incrScript + "GET balance\r\n")
		require.NoError(r, c.halfClose())
		c.wantRest(":100\r\n:1\r\n*2\r\n$4\r\njobs\r\n$1\r\na\r\n+OK\r\n+QUEUED\r\n*1\r\n:101\r\n:102\r\n$3\r\n102\r\n")
	}
}

const incrScript = `EVAL "return redis.call('incr', KEYS[1])" 1 balance` + "\r\n"

// leavingClient sends a command during a pause, and then ends its connection.
type leavingClient struct {
	endingClient
	held string
	end  func(endingClient) error
}

// dialLeavers connects a client for each route, each kind of write and each way to end a connection.
func (r endRig) dialLeavers() (clients []leavingClient) {
	ends := map[string]func(endingClient) error{"close": endingClient.Close, "half-close": endingClient.halfClose, "reset": endingClient.reset}
	for _, via := range r.routes {
		for _, held := range []string{"INCRBY balance 100\r\n", "BRPOP jobs 0\r\n", "MULTI\r\nINCR balance\r\nEXEC\r\n", "EXEC\r\n", incrScript} {
			for how, end := range ends {
				c := r.dial(via, strings.Fields(held)[0]+"/"+how)
				if held == "EXEC\r\n" {
					c.send("MULTI\r\nINCR balance\r\n")
					require.ReadText(r, c, "+OK\r\n+QUEUED\r\n")
				}
				clients = append(clients, leavingClient{c, held, end})
			}
		}
	}
	return clients
}

// pauseBetweenWrites begins a pause in the middle of a pipeline, whose client then half-closes its connection.
func (r endRig) pauseBetweenWrites(pause time.Duration, mode string) {
	c := r.dial(r.routes[len(r.routes)-1], "pause")
	c.send(fmt.Sprintf("INCR before\r\nCLIENT PAUSE %d %s\r\nINCR balance\r\n", pause.Milliseconds(), mode))
	require.NoError(r, c.halfClose())
	require.ReadText(r, c, ":1\r\n+OK\r\n")
}

// wantNoHeldCommandRan must follow the end of a pause, before which the list "jobs" had one element.
func (r endRig) wantNoHeldCommandRan() {
	r.Helper()
	require.Equal(r, r.admin.IncrBy(r.Context(), "balance", 0).Val(), 0)
	require.Equal(r, r.admin.LLen(r.Context(), "jobs").Val(), 1)
}

func (r endRig) checkGoneInWritePause() {
	r.do("LPUSH", "jobs", "a")
	clients := r.dialLeavers()
	r.pauseBetweenWrites(time.Hour, "WRITE")
	for _, c := range clients {
		c.send(c.held)
	}
	r.awaitHeld()
	for _, c := range clients {
		require.NoError(r, c.end(c.endingClient))
	}
	for _, via := range r.routes {
		c := r.dial(via, "read-first")
		c.send("GET before\r\nINCR balance\r\nGET before\r\n")
		require.NoError(r, c.halfClose())
		require.ReadText(r, c, "$1\r\n1\r\n")
	}
	r.awaitGone()
	r.do("CLIENT", "UNPAUSE")
	r.wantNoHeldCommandRan()
}

// No command can inspect or end this pause. So the test reads the metrics, and repeats itself with a longer pause if
// the machine was too slow.
func (r endRig) checkGoneInFullPause() {
	for pause := time.Second; pause < waitTimeout; pause *= 2 { //lint:duration it grows until it suffices
		r.reset()
		r.do("LPUSH", "jobs", "a")
		clients, began := r.dialLeavers(), time.Now()
		r.pauseBetweenWrites(pause, "ALL")
		for _, c := range clients {
			c.send(c.held)
			require.NoError(r, c.end(c.endingClient))
		}
		require.Eventually(r, "only the admin to be connected", func() bool { return r.metric("ds_clients") == 1 })
		if time.Since(began) < pause {
			r.wantNoHeldCommandRan()
			return
		}
	}
	r.Error("the clients stayed connected until each pause had ended")
}

// A waiting client is not read if it holds over 16 KiB while half of the request budget is used. The end of its
// input is then behind unread commands.
func (r endRig) checkGoneWhileNotRead(paused bool) {
	pings := func(bytes int) string { return strings.Repeat("PING\r\n", bytes/len("PING\r\n")) }
	filler := r.dial(r.routes[0], "filler")
	filler.send("CLIENT SETNAME filler\r\nBLPOP nothing 0\r\n")
	require.Eventually(r, "the filler to block", func() bool { return r.metric("ds_blocked_clients") == 1 })
	var filling sync.WaitGroup
	defer filling.Wait()
	defer filler.Close()
	filling.Go(func() { _, _ = io.WriteString(filler, pings(requestBudget*5/8)) }) // blocks when the router stops reading
	require.Eventually(r, "half of the budget to be used", func() bool { return r.metric("ds_client_request_bytes") >= requestBudget/2 })

	if paused {
		r.do("LPUSH", "jobs", "a")
		r.do("CLIENT", "PAUSE", time.Hour.Milliseconds(), "WRITE")
	}
	var workers []endingClient
	for _, via := range r.routes {
		c := r.dial(via, "worker")
		c.send("BRPOP jobs 0\r\n" + pings(24<<10))
		workers = append(workers, c)
	}
	r.awaitHeld()
	for _, c := range workers {
		c.send(pings(8 << 10))
		require.NoError(r, c.Close())
	}
	r.awaitGone()
	if paused {
		r.do("CLIENT", "UNPAUSE")
	} else {
		r.do("LPUSH", "jobs", "a")
	}
	r.wantNoHeldCommandRan()
}

// setReport stores a value, and returns the reply to its GET.
func (r endRig) setReport(size int) string {
	value := strings.Repeat("0123456789", size/10)
	r.do("SET", "report", value)
	return fmt.Sprintf("$%d\r\n%s\r\n", len(value), value)
}

// Linux answers input for a closed socket, or a close with unread input, with a reset, and discards the unsent output.
func (r endRig) checkLateCommand(inKernel bool) {
	size := 5_000_000 // a send buffer grows to 4 MiB
	if inKernel {
		size = 200_000
	}
	report := r.setReport(size)
	for _, via := range r.routes {
		for _, last := range []struct{ name, request, reply string }{
			{"quit", "QUIT\r\n", "+OK\r\n"},
			{"protocol-error", "*x\r\n", "-ERR Protocol error: invalid multibulk length\r\n"},
		} {
			c := r.dial(via, last.name)
			c.send("GET report\r\n" + last.request)
			require.ReadText(r, c, report[:1])
			if inKernel {
				r.awaitClients("the reply is written", func(line string) bool { return !strings.Contains(line, " omem=0 ") })
			}
			c.send("PING\r\n")
			c.wantRest(report[1:] + last.reply)
			c.Close()
		}
	}
}

// The client reads 3.5 MB in 7 s, and then the rest, which exceeds the buffers of the kernel.
func (r endRig) checkSlowReader() {
	const piece, pieces = 50_000, 70
	report := r.setReport(15_000_000)
	var readers sync.WaitGroup
	defer readers.Wait()
	for _, via := range r.routes {
		if via.tls != nil {
			continue
		}
		c := r.dial(via, "slow")
		c.send("GET report\r\nQUIT\r\n")
		readers.Go(func() {
			for range pieces {
				if _, err := io.CopyN(io.Discard, c, piece); err != nil {
					r.Errorf("%s: %v", c.name, err)
					return
				}
				<-time.After(100 * time.Millisecond) //lint:duration the pace of the reader
			}
			c.wantRest(report[piece*pieces:] + "+OK\r\n")
		})
	}
}
