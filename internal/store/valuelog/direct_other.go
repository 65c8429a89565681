//go:build !linux

package valuelog

import (
	"errors"

	"github.com/cockroachdb/pebble/v2/vfs"
)

func readDirect(vfs.File, string, int64, int) ([]byte, error) { return nil, errors.ErrUnsupported }
