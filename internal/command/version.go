package command

import (
	"fmt"

	"github.com/distributedstorage/ds/internal/kv"
)

// Version is a version of Redis, with one byte for each of its three numbers.
type Version uint32

// ReportedVersion returns the version of Redis whose behavior clients may expect. It depends on the format level
// because libraries choose their commands by it, and an upgrade must not change a running application.
func ReportedVersion(level kv.FormatLevel) Version {
	if level < kv.LevelSites {
		return 0x07_04_02
	}
	return 0x08_04_00
}

func (v Version) String() string { return fmt.Sprintf("%d.%d.%d", v>>16, v>>8&0xff, v&0xff) }
