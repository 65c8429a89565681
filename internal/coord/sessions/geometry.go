package sessions

import (
	"github.com/distributedstorage/ds/internal/kv/placement"
	"github.com/distributedstorage/ds/internal/kv/wire"
)

// GeometryMismatch lists the servers that are refused because their volumes belong to a store that was
// created with another geometry than the router's.
type GeometryMismatch struct {
	Servers  uint64             // one bit per server
	Geometry placement.Geometry // of the server that was refused last
}

// record stores the outcome of checkSettings for a server's hello.
func (m *GeometryMismatch) record(ses *wire.Session, code wire.Refusal) {
	switch code {
	case wire.WrongGeometry:
		m.Servers |= 1 << ses.Number
		m.Geometry = ses.Geometry
	case 0:
		m.Servers &^= 1 << ses.Number
	}
}
