package coord

import (
	"math"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/peers"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/wire"
)

// Keys are evicted when the store holds more than step.Limit allows:
//
//	ask all servers how much they hold (a heartbeat) →
//	have them remove what has expired (healing.MakeRoom), and ask again →
//	ask one server, another each time, which keys should go →
//	delete these as a client would → ask again how much is left
//
// No live key goes while servers may still find expired ones, unless the store is far over its
// limit (patience).
//
// A server proposes keys of the partitions whose first copy it has, or whose earlier copies are
// away. That copy knows of all reads, those of hot keys once a second. A key that was written since
// stays: see command.Evict.

// eviction is how far this has come.
type eviction struct {
	sent    int64  // bytes that servers were sent since they were last asked how much they hold
	asked   uint64 // ticket of the latest question to a server
	askedAt int64  // steady milliseconds
	next    int    // the server that is asked next for victims
	vain    int    // how many servers in a row knew of no victim
	acted   bool   // keys were removed since servers were last asked how much they hold
}

// spare is the part of the limit that is made free beyond what is necessary. So there are some
// writes between two questions.
const spare = 64

// patience is the part of the limit by which the store may be over it while expired keys are looked
// for.
const patience = 16

// ahead is the part of the limit that is still free when expired keys are looked for. So they are
// gone before the room is needed, as long as clients do not write too fast.
const ahead = 4

// evict goes on as far as it can without waiting. It is called at the end of each step while there
// is a limit.
func (c *Core) evict(limit *step.Limit) {
	e := &c.eviction
	for i := range c.base.Effects.Lanes {
		l := &c.base.Effects.Lanes[i]
		e.sent += int64(len(l.Buf))
		for j := range l.Large {
			e.sent += int64(len(l.Large[j].Value))
		}
	}
	if c.work.Requests.Evicting > 0 || !c.base.Serves || c.base.Failed || c.fencing.Idle() || c.awaitsAnswer() {
		return
	}
	held := &c.peers.Stored
	over := int64(held.Bytes) - limit.Bytes
	switch {
	case len(c.peers.Victims) > 0:
		c.evictVictims()
	case e.acted || over <= 0 && e.sent > -over/2: // enough may have been written to reach the limit
		c.askHeld()
	case over > -limit.Bytes/ahead && held.Expires > 0 && c.expiredGo(held.Keys) && over <= limit.Bytes/patience:
	case over > 0 && limit.Evicts(held):
		c.askVictims(limit, over+limit.Bytes/spare)
	}
}

// askHeld asks all servers how much they hold.
func (c *Core) askHeld() {
	e := &c.eviction
	e.sent, e.acted = 0, false
	e.asked, e.askedAt = c.peers.Heartbeats+1, c.base.Time.MonoMillis
	for i := range c.peers.Servers {
		if s := &c.peers.Servers[i]; s.Phase == peers.SessionReady {
			c.peers.Beat(s)
		}
	}
}

// expiredGo has servers remove what has expired, and reports whether there may be more of it. The
// store has so many keys.
func (c *Core) expiredGo(keys uint64) bool {
	goes, told := c.healing.MakeRoom(keys)
	if told {
		c.askHeld()
	}
	return goes
}

// awaitsAnswer reports whether a server is still to answer the latest question. Nobody waits for it
// longer than its deadline. After that, and when no server knows of a victim, there is a pause.
func (c *Core) awaitsAnswer() bool {
	e, since := &c.eviction, c.base.Time.MonoMillis-c.eviction.askedAt
	if e.vain >= len(c.peers.Servers) && since < c.base.Config.HeartbeatMillis {
		return true
	}
	for i := range c.peers.Servers {
		if s := &c.peers.Servers[i]; s.Phase == peers.SessionReady && s.Asked >= e.asked && s.Told < s.Asked {
			return since < c.base.Config.DeadlineMillis
		}
	}
	return false
}

// askVictims asks the next server which keys should go to free so many bytes.
func (c *Core) askVictims(limit *step.Limit, bytes int64) {
	e := &c.eviction
	for range c.peers.Servers {
		e.next = (e.next + 1) % len(c.peers.Servers)
		s := &c.peers.Servers[e.next]
		if !c.proposes(s) {
			continue
		}
		e.vain++ // until it names one
		e.askedAt = c.base.Time.MonoMillis
		e.asked = c.peers.AskVictims(s, &wire.Frame{
			Type: wire.Victims, Code: uint8(limit.Policy), Count: uint32(limit.Samples), Limit: uint32(min(bytes, math.MaxUint32)),
			Value: wire.AppendPartitions(nil, func(p kv.Partition) bool { return c.proposer(p) == s }),
		})
		return
	}
}

func (c *Core) proposes(s *peers.Server) bool { return c.peers.TakesRepairs(s) && !s.Latency.Slow() }

// proposer is the server that proposes keys of a partition; nil: none can.
func (c *Core) proposer(p kv.Partition) *peers.Server {
	for i := range c.base.AllCopies(p).All() {
		if s := c.peers.ServerOf(p, i); c.proposes(s) && !s.IsDirty(p) {
			return s
		}
	}
	return nil
}

// evictVictims deletes the keys that a server has proposed.
func (c *Core) evictVictims() {
	c.eviction.vain, c.eviction.acted = 0, true
	list := c.peers.TakeVictims()
	var e wire.Entry
	for rest, ok := wire.NextEntry(list, &e); ok && c.work.Requests.Live < c.base.Config.MaxOperations; rest, ok = wire.NextEntry(rest, &e) {
		c.request(&step.Input{Op: step.OpCommand, Cmd: command.Evict, DB: e.DB, Key: e.Key, N: int64(e.Head.Version.Seq)})
	}
}
