package targets

import (
	"context"
	"net/netip"
	"os"
	"path/filepath"
	"strconv"

	"github.com/distributedstorage/ds/internal/test/testbed"
)

// servers is the minimum for two replicas of each key.
const servers = 2

// Redis returns a redis-server without persistence. The settings are additional flags.
func Redis(settings ...string) Kind {
	return Kind{Name: "redis", start: func(ctx context.Context, p *Target) error {
		if err := p.redis("server", p.Addr.Port(), append([]string{"--appendonly", "no"}, settings...)...); err != nil {
			return err
		}
		return p.awaitReply(ctx, "PING")
	}}
}

// RedisReplica returns a redis-server with a replica. Both sync each write, and clients wait for both.
func RedisReplica() Kind {
	return Kind{Name: "redis-replica", Confirm: "WAIT 1 0", start: func(ctx context.Context, p *Target) error {
		synced := []string{"--appendonly", "yes", "--appendfsync", "always", "--repl-diskless-sync-delay", "0"}
		if err := p.redis("master", p.Addr.Port(), synced...); err != nil {
			return err
		}
		if err := p.awaitReply(ctx, "PING"); err != nil {
			return err
		}
		of := []string{"--replicaof", "127.0.0.1 " + strconv.Itoa(int(p.Addr.Port()))}
		if err := p.redis("replica", testbed.FreePort().Port(), append(of, synced...)...); err != nil {
			return err
		}
		return p.awaitReply(ctx, "WAIT", 1, 0)
	}}
}

func (p *Target) redis(name string, port uint16, args ...string) error {
	dir := filepath.Join(p.folder, name)
	if err := os.Mkdir(dir, 0o755); err != nil {
		return err
	}
	return p.run(&testbed.Program{Name: name, Binary: "redis-server", Args: append([]string{
		"--bind", "127.0.0.1", "--port", strconv.Itoa(int(port)), "--dir", dir, "--save", "",
	}, args...)})
}

// Store returns a router with two servers. The settings are additional router flags.
func Store(name string, b testbed.Binaries, settings ...string) Kind {
	return storeOf(name, testbed.Config{Binaries: b, Flags: settings})
}

// ThreeRouters is like Store, with three routers. Clients connect to router 0, which bootstraps the raft
// group and therefore leads it.
func ThreeRouters(b testbed.Binaries) Kind {
	return storeOf("trio", testbed.Config{Binaries: b, Routers: 3})
}

func storeOf(name string, c testbed.Config) Kind {
	return Kind{Name: name, start: func(ctx context.Context, p *Target) error {
		c.Dir, c.Servers = p.folder, servers
		store, err := testbed.New(c)
		if err != nil {
			return err
		}
		p.Addr = netip.MustParseAddrPort(store.Direct)
		for _, program := range store.Programs() {
			p.processes[program.Name] = program
		}
		return store.StartInSync(ctx)
	}}
}

// Control returns a fixed baseline for comparing machines. See Serve.
func Control() Kind {
	return Kind{Name: "control", start: func(ctx context.Context, p *Target) error {
		self, err := os.Executable()
		if err != nil {
			return err
		}
		if err := p.run(&testbed.Program{Name: "control", Binary: self, Args: []string{"control", p.Addr.String()}}); err != nil {
			return err
		}
		return p.awaitReply(ctx, "GET", "key")
	}}
}
