package coord

import (
	"fmt"
	"math/bits"
	"strings"

	"github.com/distributedstorage/ds/internal/coord/peers"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/placement"
	"github.com/distributedstorage/ds/internal/kv/wire"
)

// The describe methods tell the operator what blocks rebalancing. Each returns "" if nothing does.

// validateTarget returns the reason to reject a target, or "". A disconnected server is no reason, because
// it may be starting.
func (c *rebalancer) validateTarget(w placement.Target) string {
	if !w.Valid() {
		return fmt.Sprintf("%d replicas of each key need at least as many servers, but there would be %d", w.Copies, bits.OnesCount64(w.Servers))
	}
	return c.describeTooSmall(w)
}

// connected returns server n if it has a session, and otherwise nil.
func (c *rebalancer) connected(n placement.Server) *peers.Server {
	if int(n) >= len(c.peers.Servers) || c.peers.Servers[n].Phase != peers.SessionReady {
		return nil
	}
	return &c.peers.Servers[n]
}

// describeMissing names a server of the target that cannot take part.
func (c *rebalancer) describeMissing(w placement.Target) string {
	for n := range w.All() {
		switch s := c.connected(n); {
		case s == nil:
			return fmt.Sprintf("server %d is not connected", n)
		case s.Protocol < wire.VerifyProtocol:
			return fmt.Sprintf("server %d runs an earlier release", n)
		}
	}
	return ""
}

// spaceKnown reports whether all servers of the target have reported their free space. All must be
// connected.
func (c *rebalancer) spaceKnown(w placement.Target) bool {
	for n := range w.All() {
		if !c.peers.Servers[n].Measured {
			return false
		}
	}
	return true
}

// describeTooSmall names a server without capacity for the replicas that it would receive. One that only
// loses replicas may be full, which is the usual reason to scale out.
func (c *rebalancer) describeTooSmall(w placement.Target) string {
	shares, keeps := w.Shares(), c.base.Places.MaxRetained(w)
	for n := range w.All() {
		s, gets := c.connected(n), max(0, shares[n]-c.peers.Members.Held(n))
		if s == nil || !s.Measured || keeps[n] >= shares[n] {
			continue
		}
		const tooSmall = "server %d is too small: it needs %d MiB more of %s, and has %d MiB free"
		switch memory, disk := c.peers.EstimateSpace(gets); {
		case s.Room != wire.CapacityAvailable:
			return fmt.Sprintf("server %d is full", n)
		case memory > s.Space.Memory:
			return fmt.Sprintf(tooSmall, n, memory>>20+1, "memory for keys (half of --memory-limit)", s.Space.Memory>>20)
		case disk > s.Space.Disk:
			return fmt.Sprintf(tooSmall, n, disk>>20+1, "its disk", s.Space.Disk>>20)
		}
	}
	return ""
}

// describeRequired names a server that must return before it can be removed, because no connected server
// has all of some partition.
func (c *rebalancer) describeRequired() string {
	for p := range kv.Partition(kv.Partitions) {
		if down := c.base.AllCopies(p) &^ c.peers.ReadyCopies(p); down != 0 && c.peers.CleanReady(p) == 0 {
			var names []string
			for copy := range down.All() {
				names = append(names, fmt.Sprint(c.base.Places.Server(p, copy)))
			}
			return "some keys have no up-to-date replica on a connected server: start server " + strings.Join(names, " or ") + "; replacing each with an empty volume discards those keys"
		}
	}
	return ""
}

// describeSlow names a slow server that delays every move.
func (c *rebalancer) describeSlow(w placement.Target) string {
	for i := range c.peers.Servers {
		switch s := &c.peers.Servers[i]; {
		case s.Phase != peers.SessionReady || !s.Latency.Slow():
		case w.Has(s.Number):
			return fmt.Sprintf("server %d is slow", i)
		case c.peers.Members.Has(s):
			return fmt.Sprintf("server %d is slow: it can be stopped before its removal if its keys have other replicas", i)
		}
	}
	return ""
}
