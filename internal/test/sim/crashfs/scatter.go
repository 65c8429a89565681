package crashfs

import (
	"math/rand/v2"
	"slices"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// sector is what a disk writes whole, in bytes.
const sector = 512

// Scatter makes what a loss of power left of the logs in a folder if the system was writing them:
// of what was not synced about so many fourths of the sectors are there, in no order.
func Scatter(mem *vfs.MemFS, dir string, fourths int, rng *rand.Rand) *vfs.MemFS {
	left := Synced(mem)
	names, err := left.List(dir)
	if err != nil { // not even the folder
		return left
	}
	slices.Sort(names)
	for _, name := range names {
		name = left.PathJoin(dir, name)
		if _, err := mem.Stat(name); err != nil || !IsLog(name) {
			continue
		}
		was, is := Content(left, name), Content(mem, name)
		mixed := append(was, make([]byte, max(0, len(is)-len(was)))...)
		for at := 0; at < len(is); at += sector {
			if rng.IntN(4) < fourths {
				copy(mixed[at:], is[at:min(at+sector, len(is))])
			}
		}
		must(Replace(left, dir, name, mixed))
	}
	return left
}
