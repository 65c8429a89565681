//go:build linux

package targets

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"syscall"

	"github.com/redis/go-redis/v9"

	"github.com/distributedstorage/ds/internal/test/load"
	"github.com/distributedstorage/ds/internal/test/testbed/faultproxy"
)

// hosts is the number of machines that a highly available target stands for. Each has the processes whose
// names end in its number: a router and a server, or a Redis and a Sentinel.
const hosts = 3

// FailoverClient returns a single-connection client that finds the current leader of a store or of
// RedisSentinel. It waits for a reply as long as its connection lasts, and never resends a command.
func (p *Target) FailoverClient() *redis.Client {
	if p.store == nil {
		return p.sentinelClient()
	}
	return load.PatientClient(p.Clients(), 0)
}

// LeaderHost returns the number of the leader's host. It fails if Sentinel has replaced Redis' first primary.
func (p *Target) LeaderHost(ctx context.Context) (int, error) {
	if p.store != nil {
		leader, err := p.store.WaitForLeader(ctx)
		return slices.Index(p.store.Routers, leader), err
	}
	for _, name := range p.Names("sentinel") {
		if slices.ContainsFunc(p.processes[name].Log(), func(line string) bool { return strings.Contains(line, "+try-failover") }) {
			return 0, errors.New("a Sentinel has begun a failover without a fault; the machine may be overloaded")
		}
	}
	return 0, nil
}

// Isolate drops the traffic between the leader on a host and all other processes. Clients still reach it.
// The target must be Proxied.
func (p *Target) Isolate(host int) {
	if p.store == nil {
		p.primaryProxy.Both(faultproxy.Rules{Drop: true})
		return
	}
	p.store.PartitionFromRouters(p.store.Routers[host], true, true)
	p.store.PartitionFromServers(p.store.Routers[host], true, true)
}

// KillHost kills the processes of one host.
func (p *Target) KillHost(host int) {
	p.killTogether(slices.DeleteFunc(p.Names(""), func(name string) bool { return !strings.HasSuffix(name, fmt.Sprint("-", host)) }))
}

// RestartAll kills all processes, and then starts them on their data.
func (p *Target) RestartAll() (err error) {
	p.killTogether(p.Names(""))
	for _, name := range p.Names("") {
		err = errors.Join(err, p.Restart(name, false))
	}
	return err
}

// killTogether signals all processes before it waits for any, so that none has time to react to another's end.
func (p *Target) killTogether(names []string) {
	for _, name := range names {
		_ = p.processes[name].Signal(syscall.SIGKILL) // it may have exited already
	}
	for _, name := range names {
		p.Kill(name)
	}
}
