//go:build linux

package targets

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/distributedstorage/ds/internal/test/load"
	"github.com/distributedstorage/ds/internal/test/testbed"
	"github.com/distributedstorage/ds/internal/test/testbed/faultproxy"
)

const masterName = "mymaster"

// sentinelConfig takes the primary's host and port. Sentinel's default of 30 s until a failover would only
// make each run longer.
const sentinelConfig = "sentinel monitor " + masterName + " %s 2\n" +
	"sentinel down-after-milliseconds " + masterName + " 2000\n" +
	"sentinel failover-timeout " + masterName + " 5000\n"

// RedisSentinel returns a Redis primary with two replicas and three Sentinels. Redis has its default
// persistence, unless the settings change it. They are lines of redis.conf.
func RedisSentinel(name string, settings ...string) Kind {
	return Kind{Name: name, start: func(ctx context.Context, p *Target) (err error) {
		primary := p.Addr.String()
		if p.Proxied {
			if p.primaryProxy, err = faultproxy.New(); err != nil {
				return err
			}
			p.primaryProxy.Upstream(primary)
			primary = p.primaryProxy.Addr()
		}
		primary = strings.Replace(primary, ":", " ", 1)
		config := "repl-diskless-sync-delay 0\n" + strings.Join(settings, "\n")
		if err := p.startReplicated(ctx, primary, config); err != nil {
			return err
		}
		return p.startSentinels(ctx, primary)
	}}
}

func (p *Target) startReplicated(ctx context.Context, primary, config string) error {
	if err := p.redisWithConfig("redis-0", p.Addr.Port(), config); err != nil {
		return err
	}
	if err := p.awaitReply(ctx, "PING"); err != nil {
		return err
	}
	for n := 1; n < hosts; n++ {
		if err := p.redisWithConfig(fmt.Sprint("redis-", n), testbed.FreePort().Port(), config+"\nreplicaof "+primary); err != nil {
			return err
		}
	}
	// A replica that is listed as online gets no writes until its first acknowledgement, so wait for a write.
	db := load.PatientClient(p.Addr.String(), 0)
	defer db.Close()
	return testbed.Until(ctx, startTimeout, "both replicas have a write", func(ctx context.Context) (bool, string) {
		if err := db.Set(ctx, "replicated", 1, 0).Err(); err != nil {
			return false, err.Error()
		}
		replicas := db.Wait(ctx, hosts-1, time.Second)
		return replicas.Val() == hosts-1, replicas.String()
	})
}

// startSentinels starts the Sentinels, and waits until each knows the others and both replicas.
func (p *Target) startSentinels(ctx context.Context, primary string) error {
	for n := range hosts {
		addr := testbed.FreePort()
		p.sentinels = append(p.sentinels, addr.String())
		if err := p.redisWithConfig(fmt.Sprint("sentinel-", n), addr.Port(), fmt.Sprintf(sentinelConfig, primary), "--sentinel"); err != nil {
			return err
		}
	}
	for _, addr := range p.sentinels {
		sentinel := redis.NewSentinelClient(&redis.Options{Addr: addr, DisableIdentity: true})
		defer sentinel.Close()
		if err := testbed.Until(ctx, startTimeout, "a Sentinel knows all nodes", func(ctx context.Context) (bool, string) {
			master, err := sentinel.Master(ctx, masterName).Result()
			others := strconv.Itoa(hosts - 1)
			return master["num-slaves"] == others && master["num-other-sentinels"] == others, fmt.Sprint(master, err)
		}); err != nil {
			return err
		}
	}
	return nil
}

// redisWithConfig starts a redis-server with a configuration file, in which Sentinel can record its role.
func (p *Target) redisWithConfig(name string, port uint16, config string, args ...string) error {
	dir := filepath.Join(p.folder, name)
	if err := os.Mkdir(dir, 0o755); err != nil {
		return err
	}
	file := filepath.Join(dir, "redis.conf")
	if err := os.WriteFile(file, fmt.Appendf(nil, "bind 127.0.0.1\nport %d\ndir %q\n%s\n", port, dir, config), 0o644); err != nil {
		return err
	}
	return p.run(&testbed.Program{Name: name, Binary: "redis-server", Args: append([]string{file}, args...)})
}

// sentinelClient is like load.PatientClient, and asks the Sentinels for the primary.
func (p *Target) sentinelClient() *redis.Client {
	return redis.NewFailoverClient(&redis.FailoverOptions{
		MasterName: masterName, SentinelAddrs: p.sentinels,
		MaxRetries: -1, DialerRetries: 1, ReadTimeout: startTimeout, PoolSize: 1, ContextTimeoutEnabled: true, DisableIdentity: true,
		Dialer: func(ctx context.Context, network, addr string) (net.Conn, error) {
			if p.primaryProxy != nil && addr == p.primaryProxy.Addr() {
				addr = p.Addr.String() // the proxy is for the other nodes
			}
			return new(net.Dialer).DialContext(ctx, network, addr)
		},
	})
}
