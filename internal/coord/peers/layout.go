package peers

import (
	"math/bits"

	"github.com/distributedstorage/ds/internal/coord/reqtable"
	"github.com/distributedstorage/ds/internal/coord/rows"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/placement"
	"github.com/distributedstorage/ds/internal/kv/wire"
)

// Members is the servers that belong to the store: they have copies, or are to have some. Others may be
// connected too: a spare that waits for a wish, or one that was taken out.
type Members struct {
	All   uint64                                      // one bit each
	Parts [placement.MaxServers]reqtable.PartitionSet // of which each has a copy
}

// Held is how many copies a server has.
func (m *Members) Held(n placement.Server) int { return m.Parts[n].Len() }

// Has reports whether the server is one of them.
func (m *Members) Has(s *Server) bool { return m.All>>s.Number&1 == 1 }

// At returns the server with a number. It makes it known if it is not yet.
func (c *Peers) At(n placement.Server) *Server {
	for i := len(c.Servers); i <= int(n); i++ {
		c.Servers = c.Servers[:i+1] // there is room for all, so the others stay where they are
		c.Servers[i] = Server{}
		c.Servers[i].Init(i, &c.Config)
	}
	return &c.Servers[n]
}

// Join works out the members anew: the layout has changed.
func (c *Peers) Join() {
	c.Members = Members{All: c.Layout.Servers()}
	for p := range kv.Partition(kv.Partitions) {
		for copy := range c.AllCopies(p).All() {
			c.Members.Parts[c.Places.Server(p, copy)].Add(p)
		}
	}
	c.At(placement.Server(bits.Len64(c.Members.All) - 1))
}

// PutLayout writes the layout without its places, of which each has a row.
func (c *Peers) PutLayout() {
	c.Journal.Put(rows.LayoutKey, c.Layout.AppendHead(c.Journal.RowBuf[:0]))
	c.Laid, c.Effects.LayoutChanged = c.Journal.Seq, true
}

// SendLayout has a server remember where the copies are, if the journal has that on disk. A new store
// does without.
func (c *Peers) SendLayout(s *Server) {
	if s.Protocol < wire.PlacesProtocol || c.Layout.Version.IsZero() || c.Laid > c.Journal.Synced {
		return
	}
	c.Send(s, &wire.Frame{Type: wire.Layout, Value: c.Layout.Append(nil)}, Call{From: ByLayout.Number(0)})
	s.LayoutOwed++
}

// LayoutAnswers takes the word of servers that they have the layout on their disk.
type LayoutAnswers struct{ Patient }

// Answered implements Asker.
func (LayoutAnswers) Answered(_ *Call, s *Server, _ *wire.Frame) { s.LayoutOwed-- }
