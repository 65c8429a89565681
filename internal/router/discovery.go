package router

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"time"

	"github.com/distributedstorage/ds/internal/frontend/respserver"
	"github.com/distributedstorage/ds/internal/frontend/sentinel"
	"github.com/distributedstorage/ds/internal/frontend/topology"
	"github.com/distributedstorage/ds/internal/ops/config"
	"github.com/distributedstorage/ds/internal/ops/health"
	"github.com/distributedstorage/ds/internal/sys/certs"
)

// minSentinelConns is the share of the reserved file descriptors that the Sentinel port may always use.
const minSentinelConns = 512

// announcedRouters returns the routers as clients reach them, given this router's bound addresses. An address
// is nil if there is no such port.
func (c *Config) announcedRouters(plain, tls, sentinel net.Addr) (routers []topology.Router) {
	own := topology.Ports{Plain: portOf(plain), TLS: portOf(tls), Sentinel: portOf(sentinel)}
	for _, a := range c.Announce {
		routers = append(routers, topology.Router{Host: a.Host, Ports: own.MoveTo(a.Port)})
	}
	if routers != nil {
		return routers
	}
	host, _, _ := net.SplitHostPort(cmp.Or(c.Clients, c.TLSPort))
	if net.ParseIP(host).IsUnspecified() {
		host = ""
	}
	return []topology.Router{{Host: host, Ports: own}}
}

func portOf(a net.Addr) int {
	if tcp, ok := a.(*net.TCPAddr); ok {
		return tcp.Port
	}
	return 0
}

// SentinelConfig returns the configuration of the Sentinel port of a single router, given the bound
// addresses. A member of a raft group adds its view of the group.
func (c *Config) SentinelConfig(plain, tls, own net.Addr, certificates *certs.Reloader) sentinel.Config {
	spareFiles := config.MaxClientsByFileLimit() - 2*c.MaxClients // a proxied client needs two
	cfg := sentinel.Config{
		Name: c.SentinelName, Routers: c.announcedRouters(plain, tls, own), MaxConns: max(minSentinelConns, min(spareFiles, 2*c.MaxClients)),
		Leader: func() (int, <-chan struct{}) { return 0, nil },
	}
	if certificates != nil {
		cfg.TLS = certificates.Config()
	}
	return cfg
}

// startSentinel opens the Sentinel port of a single router. In a raft group the port outlives each
// leadership, so package failover owns it.
func (p *frontend) startSentinel(clients *respserver.Server) (err error) {
	if p.cfg.Sentinel == "" || p.cfg.Leadership != nil {
		return nil
	}
	if p.sentinel, err = sentinel.Listen(p.cfg.Sentinel); err == nil {
		p.sentinel.Serve(p.cfg.SentinelConfig(clients.Addr(), clients.TLSAddr(), p.sentinel.Addr(), p.certs))
	}
	return err
}

// SentinelAddr returns the bound address of the Sentinel port, or "". It is valid after Start.
func (r *Router) SentinelAddr() string { return addrString(r.front.sentinel.Addr()) }

// clusterConfig returns the client port's configuration for --cluster, or nil.
func (p *frontend) clusterConfig() *respserver.Cluster {
	if !p.cfg.Cluster {
		return nil
	}
	c := &respserver.Cluster{Routers: func(plain, tls net.Addr) []topology.Router { return p.cfg.announcedRouters(plain, tls, nil) }}
	if l := p.cfg.Leadership; l != nil {
		c.Self, c.Epoch = l.Number, l.Epoch
	}
	return c
}

// hiddenKeysRetry is the delay before the keys are counted again, when too many servers are down.
const hiddenKeysRetry = time.Second

// refuseHiddenKeys fails the router if --cluster would hide keys. Only the servers know the keys, and the
// router must serve without them, so the check runs in the background.
func (p *frontend) refuseHiddenKeys(port *respserver.Server) {
	for {
		db, keys, err := port.FindHiddenKeys(context.Background()) // it ends when the port stops
		if keys > 0 {
			p.fatal.set(fmt.Errorf("--cluster allows only database 0, but database %d has %s: start without --cluster, "+
				"and move or delete the keys of the other databases", db, health.Count(keys, "key")))
		}
		if err == nil {
			return
		}
		if !p.sleep(hiddenKeysRetry) {
			return
		}
	}
}
