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

// What stands in the way of a wish, in words for the operator. Each is empty if nothing does.

// refuses says why a wish is not taken. A server that is not there is no reason: it may be starting.
func (c *Core) refuses(w placement.Target) string {
	if !w.Valid() {
		return fmt.Sprintf("%d copies of each key need as many servers, and there would be %d", w.Copies, bits.OnesCount64(w.Servers))
	}
	return c.cramped(w)
}

// connected is the server with a number if it has a session, else nil.
func (c *Core) connected(n placement.Server) *peers.Server {
	if int(n) >= len(c.peers.Servers) || c.peers.Servers[n].Phase != peers.SessionReady {
		return nil
	}
	return &c.peers.Servers[n]
}

// missing names a server that is to have copies, and can't take part.
func (c *Core) missing(w placement.Target) string {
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

// measured reports whether all servers of a wish have said how much room they have. None is missing.
func (c *Core) measured(w placement.Target) bool {
	for n := range w.All() {
		if !c.peers.Servers[n].Measured {
			return false
		}
	}
	return true
}

// cramped names a server that has no room for the copies that it is to get. One that only gives copies up may
// be full: that is why stores grow.
func (c *Core) cramped(w placement.Target) string {
	shares, keeps := w.Shares(), c.base.Places.Keeps(w)
	for n := range w.All() {
		s, gets := c.connected(n), max(0, shares[n]-c.peers.Members.Held(n))
		if s == nil || !s.Measured || keeps[n] >= shares[n] {
			continue
		}
		const tooSmall = "server %d is too small: it needs %d MiB more of %s, and has %d MiB free"
		switch memory, disk := c.peers.Needs(gets); {
		case s.Room != wire.RoomAvailable:
			return fmt.Sprintf("server %d is full", n)
		case memory > s.Space.Memory:
			return fmt.Sprintf(tooSmall, n, memory>>20+1, "memory for keys (half of --max-memory)", s.Space.Memory>>20)
		case disk > s.Space.Disk:
			return fmt.Sprintf(tooSmall, n, disk>>20+1, "its disk", s.Space.Disk>>20)
		}
	}
	return ""
}

// needed names a server that has to come back before it can be taken out: no other that is there has all of
// some partition.
func (c *Core) needed() string {
	for p := range kv.Partition(kv.Partitions) {
		if away := c.base.AllCopies(p) &^ c.peers.ReadyCopies(p); away != 0 && c.peers.CleanReady(p) == 0 {
			var names []string
			for copy := range away.All() {
				names = append(names, fmt.Sprint(c.base.Places.Server(p, copy)))
			}
			return "some keys are on no connected server: start server " + strings.Join(names, " or ") + "; an empty volume in the place of each gives them up"
		}
	}
	return ""
}

// slow names a server that every change has to wait for.
func (c *Core) slow(w placement.Target) string {
	for i := range c.peers.Servers {
		switch s := &c.peers.Servers[i]; {
		case s.Phase != peers.SessionReady || !s.Latency.Slow():
		case w.Has(s.Number):
			return fmt.Sprintf("server %d is slow", i)
		case c.peers.Members.Has(s):
			return fmt.Sprintf("server %d is slow: it need not run to be taken out, if its keys have other copies", i)
		}
	}
	return ""
}
