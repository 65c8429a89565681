package health

import (
	"fmt"
	"math/bits"
	"slices"
	"strings"

	"github.com/distributedstorage/ds/internal/coord/status"
	"github.com/distributedstorage/ds/internal/kv/placement"
)

// Domains is the input for judging a store's zones and hosts.
type Domains struct {
	status.Exposure
	// Routers has the location of each router, by number. That of a router that is down is empty.
	Routers []placement.Location
}

// Risk is a zone or a host whose loss would lose keys or stop the store.
type Risk struct {
	Problem
	StopsStore bool // it has two of the three routers; otherwise it has all replicas of some keys
	// OnlyHost means that the whole store runs on this host, as with Compose. The operator knows that, and needs no alert.
	OnlyHost bool
}

// domain is a zone or a host.
type domain struct {
	kind    status.DomainKind
	name    string
	servers uint64 // bit set
}

func (d domain) String() string { return string(d.kind) + " " + d.name }

// FindRisks judges the present placement and not the target, which may never be reached.
func (d *Domains) FindRisks() (risks []Risk) {
	oneHost := d.isOnOneHost()
	for _, each := range d.listDomains() {
		partitions := d.CountConfined(each.servers)
		if partitions == 0 {
			continue
		}
		say := fmt.Sprintf("Losing %s would lose %d %% of the keys", each, percent(partitions))
		about := fmt.Sprintf("It has all their replicas, on %s. %s", nameServers(each.servers), d.suggestRemedy(each))
		isHost := each.kind == status.Host
		if isHost && each.servers == d.Topology.Servers {
			say, about = "All servers run on one machine", "Losing it would lose all keys. "+d.suggestRemedy(each)
		}
		risks = append(risks, Risk{Problem: Problem{CodeRiskyPlacement, Needy, say, about}, OnlyHost: oneHost && isHost})
	}
	shared, routers := d.findSharedByRouters()
	if routers == 0 || oneHost && shared.kind == status.Host {
		return risks
	}
	about := "It has routers " + joinNumbers(routers) + ", which may be the only ones with the latest writes. Move one of them elsewhere."
	if shared.servers != 0 {
		about += " It also has " + nameServers(shared.servers) + "."
	}
	return append(risks, Risk{Problem: Problem{CodeRiskyPlacement, Needy, fmt.Sprintf("Losing %s would stop the store", shared), about}, StopsStore: true})
}

// AddRisks adds a warning for each risk.
func (r *Report) AddRisks(risks []Risk) {
	for _, risk := range risks {
		r.AddWarning(risk.Problem)
	}
}

// isOnOneHost reports whether all servers have one host, and no router is known to have another.
func (d *Domains) isOnOneHost() bool {
	t := &d.Topology
	isElsewhere := func(router placement.Location) bool { return router.Host != "" && t.OnHost(router.Host) == 0 }
	return t.HostsKnown() && !t.HostsDiffer() && !slices.ContainsFunc(d.Routers, isElsewhere)
}

// listZones returns the zones of the servers. It omits a zone that has all of them, since that is no failure domain
// within the store.
func (d *Domains) listZones() (zones []domain) {
	t := &d.Topology
	for n := range placement.Each(t.Servers) {
		zone := domain{status.Zone, t.At[n].Zone, t.InZone(t.At[n].Zone)}
		if zone.name != "" && zone.servers != t.Servers && !slices.Contains(zones, zone) {
			zones = append(zones, zone)
		}
	}
	return zones
}

// listDomains returns the zones, and the hosts once all are known. It omits a host that has the same servers as a zone.
func (d *Domains) listDomains() []domain {
	t, list := &d.Topology, d.listZones()
	if !t.HostsKnown() {
		return list
	}
	for n := range placement.Each(t.Servers) {
		host := domain{status.Host, t.At[n].Host, t.OnHost(t.At[n].Host)}
		if !slices.ContainsFunc(list, func(listed domain) bool { return listed.servers == host.servers }) {
			list = append(list, host)
		}
	}
	return list
}

// findSharedByRouters returns a zone or a host with several routers, and their bit set, which is 0 if there is none.
// A zone that has all servers does not count.
func (d *Domains) findSharedByRouters() (shared domain, routers uint64) {
	t := &d.Topology
	for _, router := range d.Routers {
		zone := d.findZone(router)
		routers = d.selectRouters(func(other placement.Location) bool { return d.findZone(other) == zone })
		if zone != "" && bits.OnesCount64(routers) > 1 && t.InZone(zone) != t.Servers {
			return domain{status.Zone, zone, t.InZone(zone)}, routers
		}
	}
	for _, router := range d.Routers {
		routers = d.selectRouters(func(other placement.Location) bool { return other.Host == router.Host })
		if router.Host != "" && bits.OnesCount64(routers) > 1 {
			return domain{status.Host, router.Host, t.OnHost(router.Host)}, routers
		}
	}
	return domain{}, 0
}

// findZone returns a router's zone. One without a zone has that of the servers on its host, if hosts differ.
func (d *Domains) findZone(router placement.Location) string {
	t := &d.Topology
	neighbors := t.OnHost(router.Host)
	if router.Zone != "" || neighbors == 0 || !t.HostsDiffer() {
		return router.Zone
	}
	return t.At[bits.TrailingZeros64(neighbors)].Zone
}

func (d *Domains) selectRouters(matches func(placement.Location) bool) (set uint64) {
	for n, router := range d.Routers {
		if matches(router) {
			set |= 1 << n
		}
	}
	return set
}

// suggestRemedy says what ends the risk of a domain that has all replicas of some keys.
func (d *Domains) suggestRemedy(risky domain) string {
	staying := risky.servers & d.Target.Servers
	separated := d.isSeparatedByTarget(staying)
	switch {
	case staying == d.Target.Servers:
		return "Run a server on another host, and add it with \"dsctl resize\"."
	case staying != 0 && d.Target.Copies == 1:
		return "Add a replica of each key with \"dsctl resize --duplication 1\"."
	case d.Status == placement.Stopped:
		return "Rebalancing was stopped. Run \"dsctl resize N\" to resume it."
	case separated && d.Status == placement.InProgress:
		return "That ends when the rebalancing is complete."
	case d.TooSmall != "":
		return "They are not spread over the hosts, because " + d.TooSmall + "."
	case d.spansZones(risky.servers):
		return "Give all servers of a host the same zone."
	}
	return "Rebalancing spreads them once all servers are connected."
}

// isSeparatedByTarget reports whether the target treats the servers as one failure domain.
func (d *Domains) isSeparatedByTarget(servers uint64) bool {
	if bits.OnesCount64(servers) <= 1 {
		return true
	}
	number := d.Target.Zones[bits.TrailingZeros64(servers)]
	var same uint64
	for n := range d.Target.All() {
		if d.Target.Zones[n] == number {
			same |= 1 << n
		}
	}
	return number != 0 && servers&^same == 0 && same != d.Target.Servers
}

func (d *Domains) spansZones(servers uint64) bool {
	part := d.Topology
	part.Servers = servers
	return part.ZonesDiffer()
}

// addDownZones reports the zones in which nothing runs. One server that is down says nothing about its zone, unless a
// router is down too.
func (f *Facts) addDownZones(a *Verdict, down uint64) {
	if f.Domains == nil {
		return
	}
	for _, zone := range f.Domains.listZones() {
		routers := f.Domains.selectRouters(func(router placement.Location) bool { return f.Domains.findZone(router) == zone.name })
		severalAreDown := bits.OnesCount64(zone.servers) > 1 || f.RoutersAway != 0
		if zone.servers&^down == 0 && routers == 0 && severalAreDown {
			a.Add(Problem{CodeZoneDown, Needy, "Zone " + zone.name + " is down", "It has " + nameServers(zone.servers) + ". No process in it responds."})
		}
	}
}

// nameServers returns a text such as "server 1" or "servers 0 and 3".
func nameServers(set uint64) string { return byNumber(set, "server ", "servers ") + joinNumbers(set) }

// joinNumbers formats a bit set as "0, 2 and 3".
func joinNumbers(set uint64) string {
	text := formatSet(set)
	last := strings.LastIndex(text, ", ")
	if last < 0 {
		return text
	}
	return text[:last] + " and " + text[last+len(", "):]
}
