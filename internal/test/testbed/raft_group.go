package testbed

import (
	"net/http"
	"slices"
	"time"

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
	client := http.Client{Timeout: time.Second, Transport: &http.Transport{DisableKeepAlives: true}}
	for _, p := range s.Routers {
		if answer, err := client.Get("http://" + p.Flag("--ops") + "/leads"); err == nil {
			answer.Body.Close()
			if answer.StatusCode == http.StatusOK {
				return p
			}
		}
	}
	return nil
}
