package testbed

import (
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/distributedstorage/ds/internal/test/testbed/faultproxy"
)

// NewGroup is like NewProcesses, but with a raft group of three routers. Fault proxies sit between the
// routers, and between servers and routers.
func NewGroup(b Binaries, dir string, settings ...string) (*Processes, error) {
	s, err := NewProcesses(b, dir, settings...)
	if err != nil {
		return nil, err
	}
	s.Routers = nil
	var routers, servers, serverAddrs []string
	for n := range s.PeerProxies {
		routers, servers = append(routers, FreePort().String()), append(servers, FreePort().String())
		s.clients = append(s.clients, FreePort().String())
		if s.ServerProxies[n], err = faultproxy.New(); err != nil {
			return nil, err
		}
		s.ServerProxies[n].Upstream(servers[n])
		serverAddrs = append(serverAddrs, s.ServerProxies[n].Addr())
	}
	for n := range s.PeerProxies {
		list := slices.Clone(routers)
		for to := range list {
			if to == n {
				continue
			}
			if s.PeerProxies[n][to], err = faultproxy.New(); err != nil {
				return nil, err
			}
			s.PeerProxies[n][to].Upstream(routers[to])
			list[to] = s.PeerProxies[n][to].Addr()
		}
		s.Routers = append(s.Routers, &Program{
			Name: fmt.Sprint("router-", n), Binary: b.Router, Dir: filepath.Join(dir, fmt.Sprint("router-", n)),
			Args: append(slices.Clone(s.args), "--routers", strings.Join(list, ","), "--member", strconv.Itoa(n),
				"--servers", servers[n], "--clients", s.clients[n], "--ops", FreePort().String()),
		})
	}
	s.Router = s.Routers[0]
	for _, p := range s.Servers {
		p.Args[1] = strings.Join(serverAddrs, ",")
	}
	return s, nil
}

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
