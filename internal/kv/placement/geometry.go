package placement

import (
	"fmt"

	"github.com/distributedstorage/ds/internal/kv"
)

// Geometry has the settings that all volumes of a cluster must agree on. Every volume stores them,
// the router's too. A process with other settings refuses to start.
type Geometry struct {
	Servers     uint16 // number of servers
	Duplication uint8  // copies in addition to the first
	Databases   uint16
	Partitions  uint16 // kv.Partitions
	Hash        uint8  // HashXXH3
}

// RouterGroupSize is the number of routers in a raft group. Two would be less available than one.
const RouterGroupSize = 3

// HashXXH3 is XXH3-64 seeded with the database. It is the only hash for placement so far.
const HashXXH3 uint8 = 1

const (
	// MaxServers keeps a set of servers within 64 bits.
	MaxServers = 64
	// MaxCopies keeps a set of copies within a byte.
	MaxCopies = 5
	// MaxZone is the length of the longest name of a zone, in bytes.
	MaxZone = 64
	// MaxDatabases is the largest number of databases.
	MaxDatabases = 1024
)

// Server is the number of a server, 0 … number of servers-1.
type Server uint16

// New returns the geometry of a new cluster.
func New(servers, duplication, databases int) Geometry {
	return Geometry{
		Servers: uint16(servers), Duplication: uint8(duplication), Databases: uint16(databases),
		Partitions: kv.Partitions, Hash: HashXXH3,
	}
}

// Validate returns everything that is wrong with the geometry.
func (g Geometry) Validate() []error {
	var faults []error
	if g.Servers < 1 || g.Servers > MaxServers {
		faults = append(faults, fmt.Errorf("number of servers is %d: set it to 1 … %d", g.Servers, MaxServers))
	}
	if g.Duplication+1 > MaxCopies {
		faults = append(faults, fmt.Errorf("duplication is %d: set it to 0 … %d", g.Duplication, MaxCopies-1))
	} else if int(g.Duplication) >= int(g.Servers) {
		faults = append(faults, fmt.Errorf("duplication is %d with %d servers: each copy needs a server of its own, set it below the number of servers", g.Duplication, g.Servers))
	}
	if g.Databases < 1 || g.Databases > MaxDatabases {
		faults = append(faults, fmt.Errorf("databases is %d: set it to 1 … %d", g.Databases, MaxDatabases))
	}
	return faults
}

// String describes the geometry, for error texts.
func (g Geometry) String() string {
	return fmt.Sprintf("%d servers, duplication %d, %d databases, %d partitions, hash %d",
		g.Servers, g.Duplication, g.Databases, g.Partitions, g.Hash)
}

// Copies is how many copies each partition has.
func (g Geometry) Copies() int { return int(g.Duplication) + 1 }

// Home is the server that holds the first copy of a partition.
func (g Geometry) Home(p kv.Partition) Server { return Server(uint16(p) % g.Servers) }

// Server is the server that holds copy i (0 … Copies-1) of the partition.
func (g Geometry) Server(p kv.Partition, i int) Server {
	n := uint16(p)%g.Servers + uint16(i)
	if n >= g.Servers {
		n -= g.Servers
	}
	return Server(n)
}

// Copy is the index of the server's copy of the partition, or -1 if it holds none.
func (g Geometry) Copy(p kv.Partition, s Server) int {
	i := int(s) - int(uint16(p)%g.Servers)
	if i < 0 {
		i += int(g.Servers)
	}
	if i > int(g.Duplication) {
		return -1
	}
	return i
}
