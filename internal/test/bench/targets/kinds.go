package targets

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/redis/go-redis/v9"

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
	return Kind{Name: name, start: func(ctx context.Context, p *Target) error {
		links := testbed.FreePort().String()
		args := append([]string{
			"--clients", p.Addr.String(), "--servers", links, "--number-of-servers", strconv.Itoa(servers), "--duplication", "1",
		}, settings...)
		if err := p.program("router", b.Router, args...); err != nil {
			return err
		}
		return p.startServers(ctx, b, "--router", links)
	}}
}

// startServers starts a store's servers, and waits until they are in sync.
func (p *Target) startServers(ctx context.Context, b testbed.Binaries, args ...string) error {
	for n := range servers {
		if err := p.program(fmt.Sprint("server-", n), b.Server, append(args, "--number", strconv.Itoa(n))...); err != nil {
			return err
		}
	}
	client := redis.NewClient(&redis.Options{Addr: p.Addr.String(), DisableIdentity: true})
	defer client.Close()
	return testbed.WaitInSync(ctx, client, servers, startTimeout)
}

// ThreeRouters is like Store, with three routers. Clients connect to router 0, which bootstraps the raft
// group and therefore leads it.
func ThreeRouters(b testbed.Binaries) Kind {
	return Kind{Name: "trio", start: func(ctx context.Context, p *Target) error {
		free := func() string { return testbed.FreePort().String() }
		routers, links := []string{free(), free(), free()}, []string{free(), free(), free()}
		secret := filepath.Join(p.folder, "secret")
		for n, clients := range []string{p.Addr.String(), free(), free()} {
			err := p.program(fmt.Sprint("router-", n), b.Router, "--routers", strings.Join(routers, ","), "--member", strconv.Itoa(n),
				"--secret-file", secret, "--clients", clients, "--servers", links[n], "--number-of-servers", strconv.Itoa(servers))
			if err != nil {
				return err
			}
		}
		return p.startServers(ctx, b, "--router", strings.Join(links, ","), "--secret-file", secret)
	}}
}

func (p *Target) program(name, binary string, args ...string) error {
	return p.run(&testbed.Program{
		Name: name, Binary: binary, Dir: filepath.Join(p.folder, name), Args: append([]string{"--ops", "127.0.0.1:0"}, args...),
	})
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
