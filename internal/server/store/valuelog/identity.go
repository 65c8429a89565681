package valuelog

import (
	"encoding/binary"

	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/placement"
	"github.com/distributedstorage/ds/internal/server/replica"
)

// identitySize is the encoded size of a replica.Identity: three IDs, number, geometry, epoch and journal
// sequence.
const identitySize = 3*16 + 2 + 8 + 8 + 8

func appendIdentity(b []byte, id *replica.Identity) []byte {
	b = append(b, id.Cluster[:]...)
	b = append(b, id.Store[:]...)
	b = append(b, id.Journal[:]...)
	b = binary.BigEndian.AppendUint16(b, uint16(id.Number))
	b = binary.BigEndian.AppendUint16(b, id.Geometry.Servers)
	b = binary.BigEndian.AppendUint16(b, id.Geometry.Databases)
	b = binary.BigEndian.AppendUint16(b, id.Geometry.Partitions)
	b = append(b, id.Geometry.Duplication, id.Geometry.Hash)
	b = binary.BigEndian.AppendUint64(b, id.Epoch)
	return binary.BigEndian.AppendUint64(b, id.JournalSequence)
}

// decodeIdentity decodes the output of appendIdentity. b must have identitySize bytes.
func decodeIdentity(b []byte) replica.Identity {
	return replica.Identity{
		Cluster: kv.ID(b[0:16]),
		Store:   kv.ID(b[16:32]),
		Journal: kv.ID(b[32:48]),
		Number:  placement.Server(binary.BigEndian.Uint16(b[48:])),
		Geometry: placement.Geometry{
			Servers:     binary.BigEndian.Uint16(b[50:]),
			Databases:   binary.BigEndian.Uint16(b[52:]),
			Partitions:  binary.BigEndian.Uint16(b[54:]),
			Duplication: b[56],
			Hash:        b[57],
		},
		Epoch:           binary.BigEndian.Uint64(b[58:]),
		JournalSequence: binary.BigEndian.Uint64(b[66:]),
	}
}
