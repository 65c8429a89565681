package crashfs

import (
	"math/rand/v2"
	"slices"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// sector is the unit that a disk writes atomically, in bytes.
const sector = 512

// Scatter returns the file system after a power loss during out-of-order writeback of the logs in dir.
// About the given number of fourths of the unsynced sectors survive, chosen at random.
func Scatter(mem *vfs.MemFS, dir string, fourths int, rng *rand.Rand) *vfs.MemFS {
	survived := Synced(mem)
	names, err := survived.List(dir)
	if err != nil { // not even the directory was synced
		return survived
	}
	slices.Sort(names)
	for _, name := range names {
		name = survived.PathJoin(dir, name)
		if _, err := mem.Stat(name); err != nil || !IsLog(name) {
			continue
		}
		was, is := Content(survived, name), Content(mem, name)
		mixed := append(was, make([]byte, max(0, len(is)-len(was)))...)
		for at := 0; at < len(is); at += sector {
			if rng.IntN(4) < fourths {
				copy(mixed[at:], is[at:min(at+sector, len(is))])
			}
		}
		must(Replace(survived, dir, name, mixed))
	}
	return survived
}
