package embedtest

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/distributedstorage/ds/client"
	"github.com/distributedstorage/ds/embed"
	"github.com/distributedstorage/ds/internal/sys/freeport"
)

// Limit is the timeout of every wait in this package. A healthy store never takes this long, so reaching it
// fails the test.
const Limit = 30 * time.Second

// pollInterval is how often Await evaluates its condition.
const pollInterval = 5 * time.Millisecond

// Cluster is a router and its servers, with their data in the test's temporary directory. Its methods fail
// the test instead of returning errors, so they must be called from the test's goroutine.
type Cluster struct {
	t       testing.TB
	cfg     embed.RouterConfig
	dir     string
	router  *embed.RouterNode
	servers []*embed.ServerNode // by number; nil while stopped
	admin   *client.Client
	clients map[int]*client.Client // by database
	memory  int64                  // MaxMemory for servers started from now on
}

// New starts a cluster and waits until every server is in sync. The cluster is stopped and its data removed
// when the test ends.
//
// The zero cfg gives three servers and two replicas of each key. Two defaults are shortened for tests:
// Heartbeat to 50 ms and SweepInterval to 100 ms. Data and Killable are overridden.
func New(t testing.TB, cfg embed.RouterConfig) *Cluster {
	t.Helper()
	c := Idle(t, cfg)
	c.StartRouter()
	for n := range c.servers {
		c.StartServer(n)
	}
	c.AwaitInSync()
	return c
}

// Idle is like [New] but starts nothing. Use [Cluster.StartAll], or start the router and servers
// individually.
func Idle(t testing.TB, cfg embed.RouterConfig) *Cluster {
	t.Helper()
	c := &Cluster{t: t, dir: t.TempDir(), clients: map[int]*client.Client{}}
	cfg.Data = filepath.Join(c.dir, "router")
	if cfg.NumberOfServers == 0 {
		cfg.NumberOfServers = 3
	}
	if cfg.SweepInterval == 0 {
		cfg.SweepInterval = 100 * time.Millisecond
	}
	if cfg.Heartbeat == 0 {
		cfg.Heartbeat = 50 * time.Millisecond
	}
	cfg.Killable = true
	// A parallel test could take an ephemeral port while the router restarts, and get this cluster's servers.
	for _, listen := range []*string{&cfg.Clients, &cfg.Servers} {
		if *listen == "" {
			addr, reservation, err := freeport.Reserve()
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { reservation.Close() })
			*listen = addr.String()
		}
	}
	c.cfg = cfg
	c.router = embed.Router(cfg)
	c.servers = make([]*embed.ServerNode, cfg.NumberOfServers)
	t.Cleanup(c.shutdown)
	return c
}

// shutdown stops the clients, then the servers, then the router.
func (c *Cluster) shutdown() {
	for _, db := range c.clients {
		db.TurnOff()
	}
	if c.admin != nil {
		c.admin.TurnOff()
	}
	for _, s := range c.servers {
		if s != nil {
			s.TurnOff()
		}
	}
	c.router.TurnOff()
}

// Addr returns the host:port that Redis clients connect to. It stays the same when the router restarts.
// After [Idle], the port is known once the router has been started.
func (c *Cluster) Addr() string { return c.router.ClientsAddr() }

// Router returns the router, whether or not it is running.
func (c *Cluster) Router() *embed.RouterNode { return c.router }

// Dir returns the data directory of a server.
func (c *Cluster) Dir(server int) string { return filepath.Join(c.dir, fmt.Sprint("server-", server)) }

// StartRouter starts the router. After a restart it listens on the same addresses as before.
func (c *Cluster) StartRouter() {
	c.t.Helper()
	// If the configuration asks for port 0, an outgoing connection may briefly occupy the port.
	c.Await("the router's ports are free", func(context.Context) error {
		err := c.router.Start()
		if err != nil && !errors.Is(err, syscall.EADDRINUSE) {
			c.t.Fatalf("router: %v", err)
		}
		return err
	})
}

// StopRouter shuts the router down gracefully, and waits until the clients returned by [Cluster.Client]
// have noticed.
func (c *Cluster) StopRouter() {
	c.t.Helper()
	c.router.TurnOff()
	c.awaitDisconnected()
}

// KillRouter is like [Cluster.StopRouter] but simulates kill -9. See [embed.RouterNode.Kill].
func (c *Cluster) KillRouter() {
	c.t.Helper()
	c.router.Kill()
	c.awaitDisconnected()
}

func (c *Cluster) awaitDisconnected() {
	c.t.Helper()
	c.Await("clients disconnect", func(context.Context) error {
		connected := c.admin != nil && c.admin.Connected()
		for _, db := range c.clients {
			connected = connected || db.Connected()
		}
		if connected {
			return errors.New("a client is still connected")
		}
		return nil
	})
}

// LimitMemory sets [embed.ServerConfig.MaxMemory] for servers started after this call. Half of that memory
// is for keys. 0 means no limit.
func (c *Cluster) LimitMemory(bytes int64) { c.memory = bytes }

// StartServer starts server n on its data directory, which may be empty. It does not wait for the server to
// connect; use [Cluster.AwaitState] or [Cluster.AwaitInSync].
func (c *Cluster) StartServer(n int) *embed.ServerNode {
	c.t.Helper()
	return c.StartServerOn(n, c.Dir(n))
}

// StartServerOn is like [Cluster.StartServer] but uses the data directory dir.
func (c *Cluster) StartServerOn(n int, dir string) *embed.ServerNode {
	c.t.Helper()
	for len(c.servers) <= n { // n is a new server, for scaling out
		c.servers = append(c.servers, nil)
	}
	if c.servers[n] != nil {
		c.t.Fatalf("server %d is already running", n)
	}
	s := embed.Server(embed.ServerConfig{Router: c.router.ServersAddr(), Number: n, Data: dir, SecretFile: c.cfg.SecretFile,
		RetryMost: 50 * time.Millisecond, Killable: true, MaxMemory: c.memory})
	if err := s.Start(); err != nil {
		c.t.Fatalf("server %d: %v", n, err)
	}
	c.servers[n] = s
	return s
}

// StopServer shuts the given running servers down gracefully. If the router is running, it waits until the
// router reports them as down.
func (c *Cluster) StopServer(numbers ...int) { c.stopServers((*embed.ServerNode).TurnOff, numbers) }

// KillServer is like [Cluster.StopServer] but simulates kill -9. See [embed.ServerNode.Kill].
func (c *Cluster) KillServer(numbers ...int) { c.stopServers((*embed.ServerNode).Kill, numbers) }

func (c *Cluster) stopServers(stop func(*embed.ServerNode), numbers []int) {
	c.t.Helper()
	for _, n := range numbers {
		if n < 0 || n >= len(c.servers) || c.servers[n] == nil {
			c.t.Fatalf("server %d is not running", n)
		}
		stop(c.servers[n])
		c.servers[n] = nil
	}
	if c.router.Running() {
		for _, n := range numbers {
			c.AwaitState(n, client.Away)
		}
	}
}

// WipeServer deletes the data directory of server n, which must be stopped.
func (c *Cluster) WipeServer(n int) {
	c.t.Helper()
	if c.servers[n] != nil {
		c.t.Fatalf("server %d is running: stop it before WipeServer", n)
	}
	if err := os.RemoveAll(c.Dir(n)); err != nil {
		c.t.Fatal(err)
	}
}

// WipeRouter deletes the data directory of the router, which must be stopped.
func (c *Cluster) WipeRouter() {
	c.t.Helper()
	if c.router.Running() {
		c.t.Fatal("the router is running: stop it before WipeRouter")
	}
	if err := os.RemoveAll(c.cfg.Data); err != nil {
		c.t.Fatal(err)
	}
}

// Adopt sets [embed.RouterConfig.Adopt] for subsequent starts of the router, so that it recovers the store
// from the servers. It will not wait for the servers in givenUp. The router must be stopped.
func (c *Cluster) Adopt(givenUp ...int) {
	cfg := c.cfg
	cfg.Adopt, cfg.GiveUp = true, givenUp
	c.replaceRouter(cfg)
}

// EndAdoption undoes Adopt. The router must be stopped.
func (c *Cluster) EndAdoption() { c.replaceRouter(c.cfg) }

// replaceRouter replaces the router with one that uses cfg and the same addresses.
func (c *Cluster) replaceRouter(cfg embed.RouterConfig) {
	cfg.Clients, cfg.Servers = c.router.ClientsAddr(), c.router.ServersAddr()
	c.router = embed.Router(cfg)
}

// StopAll stops the servers, then the router.
func (c *Cluster) StopAll() {
	c.t.Helper()
	for n, s := range c.servers {
		if s != nil {
			c.StopServer(n)
		}
	}
	c.StopRouter()
}

// StartAll starts the router and all servers that are stopped, and waits until every server is in sync.
func (c *Cluster) StartAll() {
	c.t.Helper()
	if !c.router.Running() {
		c.StartRouter()
	}
	for n, s := range c.servers {
		if s == nil {
			c.StartServer(n)
		}
	}
	c.AwaitInSync()
}

// Client returns a connected client for a database. Each database has one shared client, which is shut down
// when the test ends.
func (c *Cluster) Client(database int) *client.Client {
	c.t.Helper()
	db := c.clients[database]
	if db == nil {
		db = c.NewClient(database)
		c.clients[database] = db
	}
	c.connect(db)
	return db
}

// NewClient returns a new client for a database. The caller must start it and shut it down.
func (c *Cluster) NewClient(database int) *client.Client {
	return client.New(c.Addr(), client.Database(database), client.Password(c.cfg.Password),
		// 64 MiB values are slow under the race detector
		client.Heartbeat(20*time.Millisecond), client.Timeout(Limit))
}

func (c *Cluster) connect(db *client.Client) {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), Limit)
	defer cancel()
	if err := db.Start(ctx); err != nil {
		c.t.Fatalf("client: %v", err)
	}
}

// adminClient returns the connected client that the Await methods poll with.
func (c *Cluster) adminClient() *client.Client {
	if c.admin == nil {
		c.admin = c.NewClient(0)
	}
	c.connect(c.admin)
	return c.admin
}
