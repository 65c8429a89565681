package config

import (
	"cmp"
	"fmt"
	"math"
	"net"
	"slices"
	"strings"
)

// defaultSentinelName is the default of --sentinel-name, and the name in Redis' example configuration.
const defaultSentinelName = "mymaster"

// Discovery holds the settings with which clients find the leader.
type Discovery struct {
	Sentinel     string // listen address; empty = none
	SentinelName string
	Cluster      bool // serve as a Redis Cluster with one shard
	// Announce has the address at which clients reach each router. It is empty for a single router that
	// announces the address that a client has connected to.
	Announce []Announced
	// OtherSite is the address at which clients reach the other of two sites. Its Host is empty if there is none.
	OtherSite Announced
}

// Announced is an element of --announce, or the value of --other-site.
type Announced struct {
	Host string
	Port int // 0 = the router's own client port
}

// String returns the address as --announce takes it.
func (a Announced) String() string {
	if a.Port == 0 {
		return a.Host
	}
	return net.JoinHostPort(a.Host, fmt.Sprint(a.Port))
}

// ParseAnnounced parses HOST or HOST:PORT.
func ParseAnnounced(text string) (a Announced, err error) {
	if a.Host = strings.Trim(text, "[]"); strings.Contains(text, ":") && net.ParseIP(a.Host) == nil {
		a.Host, _, _ = net.SplitHostPort(text)
		if a.Port, err = splitAddress(text); err != nil || a.Port == 0 {
			a.Host = ""
		}
	}
	if !isWord(a.Host) || strings.ContainsAny(a.Host, "/@,") || net.ParseIP(a.Host).IsUnspecified() {
		return a, fmt.Errorf("%q is not an address that clients can connect to, such as db.example.com or 10.0.0.5:6379", text)
	}
	return a, nil
}

// CheckSentinelName returns an error if name cannot be part of Sentinel's events and of its INFO.
func CheckSentinelName(name string) error {
	if !isWord(name) || strings.ContainsAny(name, ",=") {
		return fmt.Errorf("%q is not a name such as %s: at most 255 printable ASCII characters, without spaces, commas or =", name, defaultSentinelName)
	}
	return nil
}

func isWord(text string) bool {
	return text != "" && len(text) <= 255 && !strings.ContainsFunc(text, func(r rune) bool { return r <= ' ' || r > '~' })
}

// resolveDiscovery checks the flags of Sentinel and Cluster. Call it once the ports and the routers are
// known.
func (r *Router) resolveDiscovery(f *validator) {
	if err := CheckSentinelName(r.SentinelName); err != nil {
		f.add("sentinel-name", "%v", err)
	}
	r.resolveOtherSite(f)
	if r.Sentinel == "" && !r.Cluster {
		if f.text["announce"] != "" {
			f.warn("announce", "has no effect without --sentinel or --cluster")
		}
	} else if r.Announce = f.announced(r.Routers); !slices.Contains(f.invalid, "announce") {
		r.checkAnnouncedPorts(f)
	}
}

func (r *Router) resolveOtherSite(f *validator) {
	text := f.text["other-site"]
	if text == "" {
		return
	}
	switch a, err := ParseAnnounced(text); {
	case err != nil:
		f.add("other-site", "%v", err)
	case r.Sentinel == "":
		f.warn("other-site", "has no effect without --sentinel")
	default:
		r.OtherSite = a
		r.checkMovedPort(f, "other-site", a, r.TLSPort)
	}
}

// announced parses --announce. Its default is the hosts of the routers.
func (f *validator) announced(routers []string) (list []Announced) {
	if f.text["announce"] == "" {
		for _, address := range routers {
			host, _, _ := net.SplitHostPort(address)
			list = append(list, Announced{Host: host})
		}
		return list
	}
	for _, text := range Addresses(f.text["announce"]) {
		a, err := ParseAnnounced(text)
		if err != nil {
			f.add("announce", "%v", err)
		}
		list = append(list, a)
	}
	if want := max(1, len(routers)); len(list) != want {
		f.add("announce", "needs one address for each router, in the order of --routers: %d, not %d", want, len(list))
	}
	return list
}

// checkAnnouncedPorts checks that the routers get distinct addresses, and that each has valid ports.
func (r *Router) checkAnnouncedPorts(f *validator) {
	main, _ := splitAddress(cmp.Or(r.Clients, r.TLSPort))
	var seen []Announced
	for _, a := range r.Announce {
		if a.Port = cmp.Or(a.Port, main); slices.Contains(seen, a) {
			f.add("announce", "two routers would be announced as %s: list the address at which clients reach each router", a)
			return
		}
		seen = append(seen, a)
		r.checkMovedPort(f, "announce", a, r.Sentinel)
		r.checkMovedPort(f, "announce", a, r.TLSPort)
	}
}

// checkMovedPort checks that the port of a listen address stays valid if the client port is announced as in a.
func (r *Router) checkMovedPort(f *validator, flag string, a Announced, address string) {
	main, _ := splitAddress(cmp.Or(r.Clients, r.TLSPort))
	own, _ := splitAddress(address)
	if port := own + cmp.Or(a.Port, main) - main; own != 0 && main != 0 && (port < 1 || port > math.MaxUint16) {
		f.add(flag, "%s would announce port %d as %d, because all ports keep their distance from the client port", a, own, port)
	}
}
