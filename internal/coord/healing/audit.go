package healing

import "github.com/distributedstorage/ds/internal/coord/peers"

// ReplayAudit sums the resources that all replays hold.
type PaymentsAudit struct {
	Servers []peers.Payer // Active and Bytes, per server
	Room    int64         // bytes reserved in rounds.LargeMemory
	InLine  int           // replays that wait for memory
	Repairs int           // replays that wait for the repair of their key
}

// Audit recounts the replays in progress, for tests.
func (c *EarlyCorrection) Audit() *PaymentsAudit {
	n := &PaymentsAudit{Servers: make([]peers.Payer, len(c.Peers.Servers))}
	c.each(func(p *replay) {
		n.Servers[p.to.Number].Begin(int64(p.Head.Length))
		n.Room += p.reserved
		switch p.phase {
		case replayAwaitMemory:
			n.InLine++
		case replayAwaitRepair:
			n.Repairs++
		}
	})
	return n
}
