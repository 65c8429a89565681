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

// Servers and Copies are the shape of Processes, and of docker-compose.yml.
const (
	Servers = 3
	Copies  = 2
)

// startTimeout is for a program to come up on a slow machine; it is an end to waiting, not a
// demand.
const startTimeout = 60 * time.Second

// Processes are a router and its servers. Clients and servers reach the router through proxies, which
// keep their addresses while the router lives, dies and listens on other ports.
type Processes struct {
	Front   *faultproxy.Proxy // clients come through it
	Links   [Servers]*faultproxy.Proxy
	Router  *Program
	Routers []*Program // that one, or three
	Servers []*Program
	Direct  string // where the router itself listens for clients, in this life
	Port    string // for servers
	Ops     string // and for operators
	args    []string
	clients []string                // where three routers listen for them
	Between [3][3]*faultproxy.Proxy // of a group: the way of one router to another
	Doors   [3]*faultproxy.Proxy    // and that of servers to each router
}

// NewProcesses is a store with empty volumes below the folder; nothing runs. The settings are further flags
// of the router.
func NewProcesses(b Binaries, dir string, settings ...string) (*Processes, error) {
	secret := filepath.Join(dir, "secret")
	s := &Processes{
		Router: &Program{Name: "router", Binary: b.Router, Dir: filepath.Join(dir, "router")},
		args: append([]string{"--servers", "127.0.0.1:0", "--clients", "127.0.0.1:0", "--secret-file", secret,
			"--number-of-servers", strconv.Itoa(Servers), "--duplication", strconv.Itoa(Copies - 1)}, settings...),
	}
	s.Routers = []*Program{s.Router}
	var err error
	if s.Front, err = faultproxy.New(); err != nil {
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

// Grow starts further servers, until there are so many. They share the link of server 0.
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

// Clients is the address for clients, or the addresses, with commas apart.
func (s *Processes) Clients() string {
	if s.clients != nil {
		return strings.Join(s.clients, ",")
	}
	return s.Front.Addr()
}

// Start starts everything.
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

// StartRouter starts the router and leads the proxies to it.
func (s *Processes) StartRouter(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	s.Ops = FreePort().String()
	s.Router.Args = append(slices.Clone(s.args), "--ops", s.Ops)
	if err := s.Router.Start(); err != nil {
		return err
	}
	line, err := s.Router.Says(ctx, "router serves")
	if err != nil {
		return err
	}
	var at struct{ Servers, Clients string }
	if err := json.Unmarshal([]byte(line), &at); err != nil {
		return fmt.Errorf("%q: %w", line, err)
	}
	s.Direct, s.Port = at.Clients, at.Servers
	s.Front.Upstream(at.Clients)
	for _, l := range s.Links {
		l.Upstream(at.Servers)
	}
	return nil
}

// KillRouter is kill -9; its ports refuse from then on.
func (s *Processes) KillRouter() {
	s.Disconnect()
	s.Router.Kill()
}

// Disconnect leads nobody to the router's ports any more: once it is dead, they may be another
// program's.
func (s *Processes) Disconnect() {
	s.Front.Upstream("")
	for _, l := range s.Links {
		l.Upstream("")
	}
}

// Stop stops everything in order. The router is the first: it may have servers forget what was
// deleted, and those that are there would do so without those that are not.
func (s *Processes) Stop() error {
	s.Disconnect()
	var all []error
	for _, p := range slices.Concat(s.Routers, s.Servers) {
		all = append(all, p.Stop())
	}
	return errors.Join(all...)
}

// Close kills what runs and closes the proxies.
func (s *Processes) Close() {
	for _, p := range slices.Concat(s.Routers, s.Servers) {
		p.Kill()
	}
	for _, l := range slices.Concat(s.Links[:], s.Between[0][:], s.Between[1][:], s.Between[2][:], s.Doors[:], []*faultproxy.Proxy{s.Front}) {
		if l != nil {
			l.Close()
		}
	}
}
