package testbed

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/distributedstorage/ds/internal/test/testbed/faultproxy"
)

// Servers and Replicas are the cluster size and replication factor of Processes and of docker-compose.yml.
const (
	Servers  = 3
	Replicas = 2
)

// startTimeout bounds the wait for a process to start on a slow machine. It is not a performance
// requirement.
const startTimeout = 60 * time.Second

// Processes is a store made of local processes. Clients and servers reach the router through fault proxies,
// whose addresses stay the same when the router restarts on other ports.
type Processes struct {
	ClientProxy   *faultproxy.Proxy // between clients and the router
	Links         [Servers]*faultproxy.Proxy
	Router        *Program
	Routers       []*Program // Router alone, or all three
	Servers       []*Program
	Direct        string // the router's current client address, bypassing the proxy
	Port          string // its address for servers
	Ops           string // its HTTP address
	args          []string
	clients       []string                // client addresses, with NewGroup or NewDirect
	PeerProxies   [3][3]*faultproxy.Proxy // NewGroup: [from][to] between routers
	ServerProxies [3]*faultproxy.Proxy    // NewGroup: from the servers to each router
}

// NewProcesses defines a store with empty data directories below dir. It starts nothing. The settings are
// additional router flags.
func NewProcesses(b Binaries, dir string, settings ...string) (*Processes, error) {
	secret := filepath.Join(dir, "secret")
	s := &Processes{
		Router: &Program{Name: "router", Binary: b.Router, Dir: filepath.Join(dir, "router")},
		args: append([]string{"--servers", "127.0.0.1:0", "--clients", "127.0.0.1:0", "--secret-file", secret,
			"--number-of-servers", strconv.Itoa(Servers), "--duplication", strconv.Itoa(Replicas - 1)}, settings...),
	}
	s.Routers = []*Program{s.Router}
	var err error
	if s.ClientProxy, err = faultproxy.New(); err != nil {
		return nil, err
	}
	for i := range s.Links {
		if s.Links[i], err = faultproxy.New(); err != nil {
			return nil, err
		}
		s.Servers = append(s.Servers, &Program{
			Name: fmt.Sprintf("server-%d", i), Binary: b.Server, Dir: filepath.Join(dir, fmt.Sprintf("server-%d", i)),
			Args: []string{"--router", s.Links[i].Addr(), "--number", strconv.Itoa(i), "--ops", "127.0.0.1:0", "--secret-file", secret},
		})
	}
	return s, nil
}

// Grow starts more servers until the given number exist. They share the proxy of server 0.
func (s *Processes) Grow(servers int) error {
	for n := len(s.Servers); n < servers; n++ {
		like, name := s.Servers[0], fmt.Sprint("server-", n)
		p := &Program{Name: name, Binary: like.Binary, Dir: filepath.Join(filepath.Dir(like.Dir), name), Args: slices.Clone(like.Args)}
		p.Args[slices.Index(p.Args, "--number")+1] = strconv.Itoa(n)
		s.Servers = append(s.Servers, p)
		if err := p.Start(); err != nil {
			return err
		}
	}
	return nil
}

// Clients returns the client addresses, separated by commas.
func (s *Processes) Clients() string {
	if s.clients != nil {
		return strings.Join(s.clients, ",")
	}
	return s.ClientProxy.Addr()
}

// Start starts the routers and servers.
func (s *Processes) Start(ctx context.Context) error {
	programs := s.Servers
	if s.clients != nil {
		programs = slices.Concat(s.Routers, programs)
	} else if err := s.StartRouter(ctx); err != nil {
		return err
	}
	for _, p := range programs {
		if err := p.Start(); err != nil {
			return err
		}
	}
	return nil
}

// StartRouter starts the router and points the proxies at it.
func (s *Processes) StartRouter(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	s.Ops = FreePort().String()
	s.Router.Args = append(slices.Clone(s.args), "--ops", s.Ops)
	if err := s.Router.Start(); err != nil {
		return err
	}
	line, err := s.Router.WaitForLog(ctx, "router serves")
	if err != nil {
		return err
	}
	var at struct{ Servers, Clients string }
	if err := json.Unmarshal([]byte(line), &at); err != nil {
		return fmt.Errorf("%q: %w", line, err)
	}
	s.Direct, s.Port = at.Clients, at.Servers
	s.ClientProxy.Upstream(at.Clients)
	for _, l := range s.Links {
		l.Upstream(at.Servers)
	}
	return nil
}

// KillRouter sends SIGKILL to the router. The proxies refuse connections afterwards.
func (s *Processes) KillRouter() {
	s.Disconnect()
	s.Router.Kill()
}

// Disconnect detaches the proxies from the router's ports, which another process may reuse once the router
// has exited.
func (s *Processes) Disconnect() {
	s.ClientProxy.Upstream("")
	for _, l := range s.Links {
		l.Upstream("")
	}
}

// Stop stops all processes gracefully. Routers stop first: otherwise the remaining servers could purge
// tombstones that the stopped ones keep.
func (s *Processes) Stop() error {
	s.Disconnect()
	var all []error
	for _, p := range slices.Concat(s.Routers, s.Servers) {
		all = append(all, p.Stop())
	}
	return errors.Join(all...)
}

// Close kills all processes and closes the proxies.
func (s *Processes) Close() {
	for _, p := range slices.Concat(s.Routers, s.Servers) {
		p.Kill()
	}
	for _, l := range slices.Concat(s.Links[:], s.PeerProxies[0][:], s.PeerProxies[1][:], s.PeerProxies[2][:], s.ServerProxies[:], []*faultproxy.Proxy{s.ClientProxy}) {
		if l != nil {
			l.Close()
		}
	}
}
