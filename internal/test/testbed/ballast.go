package testbed

import (
	"errors"
	"os"
	"path/filepath"
)

// SkipBallast gives each router of a new store a sparse ballast file. That saves it from writing 128 MiB
// at its first start, which delays the syncs of all other stores.
func (s *Processes) SkipBallast() (err error) {
	for _, p := range s.Routers {
		file := filepath.Join(p.Dir, "ballast")
		err = errors.Join(err, os.Mkdir(p.Dir, 0o700), os.WriteFile(file, nil, 0o600), os.Truncate(file, 256<<20))
	}
	return err
}
