package healing

import "github.com/distributedstorage/ds/internal/coord/peers"

// PaymentsAudit adds up what all payments hold.
type PaymentsAudit struct {
	Servers []peers.Payer // for each server, Active and Bytes
	Room    int64         // bytes of the memory for large values
	InLine  int           // wait for some
	Repairs int           // wait for the repair of their key
}

// Audit is for tests.
func (c *EarlyCorrection) Audit() *PaymentsAudit {
	n := &PaymentsAudit{Servers: make([]peers.Payer, len(c.Peers.Servers))}
	c.each(func(p *replay) {
		n.Servers[p.to.Number].Begin(int64(p.Head.Length))
		n.Room += p.room
		switch p.waits {
		case payMemory:
			n.InLine++
		case payRepair:
			n.Repairs++
		}
	})
	return n
}
