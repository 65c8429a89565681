package healing

import "github.com/distributedstorage/ds/internal/coord/peers"

// ReplayAudit sums the resources that all replays hold.
type ReplayAudit struct {
	Servers       []peers.ReplayState // Active and Bytes, per server
	Memory        int64               // bytes reserved in rounds.Work.Memory
	MemoryWaiters int                 // replays that wait for memory
	Repairs       int                 // replays that wait for the repair of their key
}

// Audit recounts the replays in progress, for tests.
func (c *EarlyCorrection) Audit() *ReplayAudit {
	n := &ReplayAudit{Servers: make([]peers.ReplayState, len(c.Peers.Servers))}
	c.each(func(p *replay) {
		n.Servers[p.to.Number].Begin(int64(p.Head.Length))
		n.Memory += p.reserved
		switch p.phase {
		case replayAwaitMemory:
			n.MemoryWaiters++
		case replayAwaitRepair:
			n.Repairs++
		}
	})
	return n
}
