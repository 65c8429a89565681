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

// NewGroup is NewProcesses with three routers. Proxies stand between them, and between servers and them.
func NewGroup(b Binaries, dir string, settings ...string) (*Processes, error) {
	s, err := NewProcesses(b, dir, settings...)
	if err != nil {
		return nil, err
	}
	s.Routers = nil
	var routers, servers, doors []string
	for n := range s.Between {
		routers, servers = append(routers, FreePort().String()), append(servers, FreePort().String())
		s.clients = append(s.clients, FreePort().String())
		if s.Doors[n], err = faultproxy.New(); err != nil {
			return nil, err
		}
		s.Doors[n].Upstream(servers[n])
		doors = append(doors, s.Doors[n].Addr())
	}
	for n := range s.Between {
		list := slices.Clone(routers)
		for to := range list {
			if to == n {
				continue
			}
			if s.Between[n][to], err = faultproxy.New(); err != nil {
				return nil, err
			}
			s.Between[n][to].Upstream(routers[to])
			list[to] = s.Between[n][to].Addr()
		}
		s.Routers = append(s.Routers, &Program{
			Name: fmt.Sprint("router-", n), Binary: b.Router, Dir: filepath.Join(dir, fmt.Sprint("router-", n)),
			Args: append(slices.Clone(s.args), "--routers", strings.Join(list, ","), "--member", strconv.Itoa(n),
				"--servers", servers[n], "--clients", s.clients[n], "--ops", FreePort().String()),
		})
	}
	s.Router = s.Routers[0]
	for _, p := range s.Servers {
		p.Args[1] = strings.Join(doors, ",")
	}
	return s, nil
}

// CutOff loses every byte between a router and the others: those that it sends, that it is sent, or both.
// Without either, all is well again.
func (s *Processes) CutOff(router *Program, sent, received bool) {
	n := slices.Index(s.Routers, router)
	for other := range s.Between {
		if other == n {
			continue
		}
		lose(s.Between[n][other], sent, received)
		lose(s.Between[other][n], received, sent)
	}
}

// LeaveServers is CutOff between a router and the servers.
func (s *Processes) LeaveServers(router *Program, sent, received bool) {
	lose(s.Doors[slices.Index(s.Routers, router)], received, sent)
}

// lose drops what flows through the proxy in either direction. Without any, it ends the connections that
// stand: they lack what was lost.
func lose(p *faultproxy.Proxy, up, down bool) {
	p.Up(faultproxy.Rules{Drop: up})
	p.Down(faultproxy.Rules{Drop: down})
	if !up && !down {
		p.Cut()
	}
}

// Leader is the router that says that it leads, or nil.
func (s *Processes) Leader() *Program {
	client := http.Client{Timeout: time.Second, Transport: &http.Transport{DisableKeepAlives: true}}
	for _, p := range s.Routers {
		if answer, err := client.Get("http://" + p.Args[len(p.Args)-1] + "/leads"); err == nil {
			answer.Body.Close()
			if answer.StatusCode == http.StatusOK {
				return p
			}
		}
	}
	return nil
}
