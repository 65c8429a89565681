package testbed

import (
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// NewDirect returns a store with one or three routers, on fixed ports and without proxies, for runs that
// inject no network faults. It starts nothing. The settings are additional router flags.
func NewDirect(b Binaries, dir string, routers int, settings ...string) *Processes {
	s := new(Processes)
	secret := filepath.Join(dir, "secret")
	var peers, serverAddrs []string
	for range routers {
		peers, serverAddrs = append(peers, FreePort().String()), append(serverAddrs, FreePort().String())
		s.clients = append(s.clients, FreePort().String())
	}
	for n := range routers {
		args := append(slices.Clone(settings), "--secret-file", secret, "--servers", serverAddrs[n], "--clients", s.clients[n])
		if routers > 1 {
			args = append(args, "--routers", strings.Join(peers, ","), "--member", strconv.Itoa(n))
		}
		name := fmt.Sprint("router-", n)
		s.Routers = append(s.Routers, &Program{
			Name: name, Binary: b.Router, Dir: filepath.Join(dir, name), Args: append(args, "--ops", FreePort().String()),
		})
	}
	s.Router = s.Routers[0]
	for n := range Servers {
		name := fmt.Sprint("server-", n)
		s.Servers = append(s.Servers, &Program{
			Name: name, Binary: b.Server, Dir: filepath.Join(dir, name),
			Args: []string{"--router", strings.Join(serverAddrs, ","), "--number", strconv.Itoa(n), "--secret-file", secret,
				"--ops", FreePort().String()},
		})
	}
	return s
}
