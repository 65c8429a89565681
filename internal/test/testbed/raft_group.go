package testbed

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/distributedstorage/ds/internal/test/load"
	"github.com/distributedstorage/ds/internal/test/testbed/faultproxy"
)

// PartitionFromRouters drops the bytes that a router sends to the other routers, receives from them, or
// both. If both flags are false, it heals the partition.
func (s *Processes) PartitionFromRouters(router *Program, sent, received bool) {
	n := slices.Index(s.Routers, router)
	for other := range s.PeerProxies {
		if other == n {
			continue
		}
		setDrop(s.PeerProxies[n][other], sent, received)
		setDrop(s.PeerProxies[other][n], received, sent)
	}
}

// PartitionFromServers is like PartitionFromRouters, for the links between a router and the servers.
func (s *Processes) PartitionFromServers(router *Program, sent, received bool) {
	setDrop(s.ServerProxies[slices.Index(s.Routers, router)], received, sent)
}

// setDrop selects the directions in which the proxy drops traffic. With neither, it resets the existing
// connections, because their streams have gaps.
func setDrop(p *faultproxy.Proxy, up, down bool) {
	p.Up(faultproxy.Rules{Drop: up})
	p.Down(faultproxy.Rules{Drop: down})
	if !up && !down {
		p.Cut()
	}
}

// Leader returns the first router that reports itself as leader, or nil.
func (s *Processes) Leader() *Program {
	for _, p := range s.Routers {
		ctx, cancel := context.WithTimeout(context.Background(), time.Second) // the router may be paused
		status, _ := Fetch(ctx, p.Flag("--ops"), "/leads")
		if cancel(); status == http.StatusOK {
			return p
		}
	}
	return nil
}

// WaitForLeader waits until a router leads, and returns it.
func (s *Processes) WaitForLeader(ctx context.Context) (leader *Program, err error) {
	err = Until(ctx, WaitTimeout, "a router leads", func(context.Context) (bool, string) {
		leader = s.Leader()
		return leader != nil, "none does"
	})
	return leader, err
}

// MoveLead transfers leadership to router n, and waits until it leads.
func (s *Processes) MoveLead(ctx context.Context, n int) error {
	db := load.Client(s.Clients(), 0)
	defer db.Close()
	return Until(ctx, WaitTimeout, fmt.Sprintf("router %d leads", n), func(ctx context.Context) (bool, string) {
		if leader := s.Leader(); leader == nil || leader == s.Routers[n] {
			return leader != nil, "none does"
		}
		return false, db.Do(ctx, "DS", "LEAD", n).String()
	})
}
