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
func (r *Router) startSentinel(clients *respserver.Server) (err error) {
	if r.cfg.Sentinel == "" || r.cfg.Leadership != nil {
		return nil
	}
	if r.sentinel, err = sentinel.Listen(r.cfg.Sentinel); err == nil {
		r.sentinel.Serve(r.cfg.SentinelConfig(clients.Addr(), clients.TLSAddr(), r.sentinel.Addr(), r.certs))
	}
	return err
}

// SentinelAddr returns the bound address of the Sentinel port, or "". It is valid after Start.
func (r *Router) SentinelAddr() string { return addrString(r.sentinel.Addr()) }

// clusterConfig returns the client port's configuration for --cluster, or nil.
func (r *Router) clusterConfig() *respserver.Cluster {
	if !r.cfg.Cluster {
		return nil
	}
	c := &respserver.Cluster{Routers: func(plain, tls net.Addr) []topology.Router { return r.cfg.announcedRouters(plain, tls, nil) }}
	if l := r.cfg.Leadership; l != nil {
		c.Self, c.Epoch = l.Number, l.Epoch
	}
	return c
}

// hiddenKeysRetry is the delay before the keys are counted again, when too many servers are down.
const hiddenKeysRetry = time.Second

// refuseHiddenKeys fails the router if --cluster would hide keys. Only the servers know the keys, and the
// router must serve without them, so the check runs in the background.
func (r *Router) refuseHiddenKeys(port *respserver.Server) {
	for {
		db, keys, err := port.FindHiddenKeys(context.Background()) // it ends when the port stops
		if keys > 0 {
			r.fail(fmt.Errorf("--cluster allows only database 0, but database %d has %s: start without --cluster, "+
				"and move or delete the keys of the other databases", db, health.Count(keys, "key")))
		}
		if err == nil {
			return
		}
		select {
		case <-time.After(hiddenKeysRetry):
		case <-r.stopping:
			return
		}
	}
}
