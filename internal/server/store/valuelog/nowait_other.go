//go:build !linux

package valuelog

import "github.com/cockroachdb/pebble/v2/vfs"

func readNoWait(vfs.File, []byte, int64) bool { return false }
