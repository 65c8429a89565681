package rediscompat

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/distributedstorage/ds/embed"
	"github.com/distributedstorage/ds/embed/embedtest"
	"github.com/distributedstorage/ds/internal/test/difftest"
	"github.com/distributedstorage/ds/internal/test/require"
	"github.com/distributedstorage/ds/internal/test/testbed"
)

// job is a program in testdata/clients that uses a client library as applications do. Its last argument is
// the port. For each input line it runs once, prints its results, and then prints a line with a single dot.
type job struct {
	name     string
	run      []string // "go" and "cc" stand for the compiled binaries
	packages string   // required Debian packages
	always   bool     // runs without DS_CLIENTS=all
}

var jobs = []job{
	{name: "redis-py", run: []string{"/usr/bin/python3", "redis-py.py"}, packages: "python3-redis", always: true},
	{name: "redis-py-lock", run: []string{"/usr/bin/python3", "redis-py-lock.py"}, packages: "python3-redis"},
	{name: "django-cache", run: []string{"/usr/bin/python3", "django-cache.py"}, packages: "python3-django-redis"},
	{name: "django-own-cache", run: []string{"/usr/bin/python3", "django-own-cache.py"}, packages: "python3-redis"},
	{name: "flask-limiter", run: []string{"/usr/bin/python3", "flask-limiter.py"}, packages: "python3-flask-limiter"},
	{name: "phpredis", run: []string{"php", "phpredis.php"}, packages: "php-cli php-redis", always: true},
	{name: "laravel", run: []string{"php", "laravel.php"}, packages: "php-cli php-redis php-predis php-illuminate-redis php-illuminate-cache"},
	{name: "rails-cache", run: []string{"/usr/bin/ruby", "rails-cache.rb"}, packages: "ruby-redis ruby-activesupport ruby-connection-pool"},
	{name: "node-redis", run: []string{"node", "node-redis.js"}, packages: "node-redis"},
	{name: "perl", run: []string{"perl", "perl.pl"}, packages: "libredis-perl"},
	{name: "hiredis", run: []string{"cc"}, packages: "gcc libc6-dev libhiredis-dev", always: true},
	{name: "redis-cli", run: []string{"bash", "redis-cli.sh"}, packages: "redis-tools", always: true},
	{name: "redis-cli-watch", run: []string{"bash", "redis-cli-watch.sh"}, packages: "redis-tools"},
	{name: "go-redis", run: []string{"go", "go-redis"}},
	{name: "redsync", run: []string{"go", "redsync"}},
	{name: "rueidis", run: []string{"go", "rueidis"}},
}

// TestClients runs each job against a store and a redis-server, and requires the same output. This command
// sets DS_CLIENTS=all, to run all jobs:
//
//	make clients
func TestClients(t *testing.T) {
	all := os.Getenv("DS_CLIENTS") == "all"
	goJobs := sync.OnceValues(func() (string, error) {
		out := filepath.Join(t.TempDir(), "jobs")
		text, err := exec.Command("go", "build", "-C", "testdata/clients/go", "-o", out, ".").CombinedOutput()
		if err != nil {
			err = fmt.Errorf("%w\n%s", err, text)
		}
		return out, err
	})
	for _, j := range jobs {
		t.Run(j.name, func(t *testing.T) {
			if !j.always && !all {
				t.Skip("skipped: make clients runs it")
			}
			t.Parallel()
			needPackages(t, strings.Fields(j.packages))
			j.compare(t, goJobs)
		})
	}
}

// needPackages skips the test if a package is missing, or fails it if CI=true.
func needPackages(t *testing.T, packages []string) {
	t.Helper()
	for _, name := range packages {
		// dpkg also knows a package that is not installed, if another one suggests it.
		status, err := exec.Command("dpkg-query", "-W", "-f", "${db:Status-Status}\n", name).Output()
		if err == nil && slices.Contains(strings.Fields(string(status)), "installed") {
			continue
		}
		if os.Getenv("CI") == "true" {
			t.Fatalf("the package %s is missing", name)
		}
		t.Skipf("skipped: the package %s is missing", name)
	}
}

// compare runs the job on a healthy store, with a server down, while servers restart, and after a router
// restart. As with Redis, requests in flight fail when the router stops. The job therefore starts once the
// router listens again, before the servers have reconnected.
func (j job) compare(t *testing.T, goJobs func() (string, error)) {
	store := embedtest.New(t, embed.RouterConfig{Durability: embed.DurabilityNone})
	peer, addr := startRedis(t)
	program := j.build(t, goJobs)
	ours, theirs := open(t, program, store.Router().ClientsAddr()), open(t, program, addr)
	same := func(when, got, want string) {
		t.Helper()
		if got != want {
			t.Errorf("%s\nstore %s\nredis %s", when, got, want)
		} else if testing.Verbose() {
			t.Logf("%s\n%s", when, got)
		}
	}
	during := func(when string, do func()) {
		t.Helper()
		want := theirs.round()
		over, output := make(chan struct{}), make(chan []string, 1)
		go func() { output <- ours.rounds(over) }()
		do()
		close(over)
		for _, got := range <-output {
			same(when, got, want)
		}
	}
	during("all is well", func() {})
	store.KillServer(1)
	during("a server is away", func() {})
	during("a server comes back, and another restarts", func() {
		store.StartServer(1)
		store.AwaitInSync()
		store.StopServer(2)
		store.StartServer(2)
		store.AwaitInSync()
	})
	restart(t, peer)
	require.NoError(t, flush(ours.addr))
	store.KillRouter()
	store.StartRouter()
	same("the router restarts", ours.work(), theirs.work())
	store.AwaitConverged()
}

// build returns the job's command line without the port. goJobs builds the binary that all Go jobs share.
func (j job) build(t *testing.T, goJobs func() (string, error)) []string {
	t.Helper()
	switch j.run[0] {
	case "go":
		out, err := goJobs()
		require.NoError(t, err)
		return []string{out, j.run[1]}
	case "cc":
		out := filepath.Join(t.TempDir(), "job")
		if text, err := exec.Command("cc", "-o", out, "testdata/clients/hiredis.c", "-lhiredis").CombinedOutput(); err != nil {
			t.Fatalf("%v\n%s", err, text)
		}
		return []string{out}
	}
	return j.run
}

// process is a running job.
type process struct {
	addr string // of its store
	in   io.Writer
	out  *bufio.Reader
}

func open(t *testing.T, program []string, addr string) process {
	t.Helper()
	_, port, err := net.SplitHostPort(addr)
	require.NoError(t, err)
	cmd := exec.CommandContext(t.Context(), program[0], append(program[1:len(program):len(program)], port)...)
	cmd.Dir = "testdata/clients"
	cmd.Env = append(os.Environ(), "NODE_PATH=/usr/share/nodejs:/usr/lib/nodejs")
	in, out := startPiped(t, cmd)
	return process{addr, in, out}
}

// startPiped starts cmd. When the test ends, it closes the input and waits for the exit.
func startPiped(t *testing.T, cmd *exec.Cmd) (io.WriteCloser, *bufio.Reader) {
	in, err := cmd.StdinPipe()
	require.NoError(t, err)
	out, err := cmd.StdoutPipe()
	require.NoError(t, err)
	cmd.Stderr = cmd.Stdout
	require.NoError(t, cmd.Start())
	t.Cleanup(func() {
		_ = in.Close()
		_ = cmd.Wait()
	})
	return in, bufio.NewReader(out)
}

// rounds repeats the job until over is closed, and returns the output of each round.
func (p process) rounds(over <-chan struct{}) (output []string) {
	for {
		output = append(output, p.round())
		select {
		case <-over:
			return output
		default:
		}
	}
}

// round runs the job once on an empty store, and returns its output.
func (p process) round() string {
	if err := flush(p.addr); err != nil {
		return err.Error()
	}
	return p.work()
}

func (p process) work() string {
	fmt.Fprintln(p.in)
	var output strings.Builder
	for {
		line, err := p.out.ReadString('\n')
		if line == ".\n" {
			return output.String()
		}
		output.WriteString(line)
		if err != nil {
			return output.String() + err.Error()
		}
	}
}

// startRedis starts a redis-server without persistence.
func startRedis(t *testing.T) (peer *testbed.Program, addr string) {
	t.Helper()
	at := testbed.FreePort()
	peer = &testbed.Program{Name: "redis-server", Binary: difftest.Need(t, "redis-server", "redis-server"),
		Args: []string{"--port", strconv.Itoa(int(at.Port())), "--bind", "127.0.0.1", "--save", "", "--dir", t.TempDir()}}
	t.Cleanup(peer.Kill)
	restart(t, peer)
	return peer, at.String()
}

func restart(t *testing.T, peer *testbed.Program) {
	t.Helper()
	peer.Kill()
	require.NoError(t, peer.Start())
	require.Success(t)(peer.WaitForLog(t.Context(), "Ready to accept connections"))
}

// flush empties a store, using a new connection.
func flush(addr string) error {
	conn, err := net.Dial("tcp", addr)
	if err != nil {
		return err
	}
	defer conn.Close()
	if _, err = io.WriteString(conn, "FLUSHALL\r\n"); err != nil {
		return err
	}
	line, err := bufio.NewReader(conn).ReadString('\n')
	if line != "+OK\r\n" {
		return fmt.Errorf("FLUSHALL returned %q, %v", line, err)
	}
	return nil
}
