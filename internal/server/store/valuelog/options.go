package valuelog

import (
	"crypto/rand"
	"io"
	"math"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/distributedstorage/ds/internal/kv"
)

// Options of a volume; the zero value is good.
type Options struct {
	// FS is the file system; nil is the operating system's.
	FS vfs.FS
	// Memory is what the process may use, in bytes: half of it is for keys. Past that only deletes,
	// and records that replace longer ones, are taken. A volume whose keys need far more is not
	// opened. Default: no limit.
	Memory int64
	// Values is how much memory copies of values may take at most, in bytes, outside Go's heap. They give
	// it back when keys need it. Below 0 there are none. Default: what keys leave of Memory, or 64 MiB if
	// that has no limit.
	Values int64
	// Segment is how large the files of a small volume are, in bytes. Default 4 MiB, or less on a
	// disk below 4 GiB.
	Segment int64
	// Logf takes what an operator should know. It is called by several goroutines, again and again
	// while a fault lasts. Default: nowhere.
	Logf func(format string, args ...any)
	// Loaded is told while the volume is opened up to which partition its keys were read. Default:
	// nobody is.
	Loaded func(kv.Partition)
	// Manual does upkeep in the call that makes it due, so that what is on the disk follows from
	// the calls alone. Default: beside them.
	Manual bool
	// Random makes the store id of an empty volume. Default crypto/rand.
	Random io.Reader
}

func (o Options) withDefaults() Options {
	if o.FS == nil {
		o.FS = vfs.Default
	}
	if o.Memory == 0 {
		o.Memory = math.MaxInt64
	}
	if o.Logf == nil {
		o.Logf = func(string, ...any) {}
	}
	if o.Loaded == nil {
		o.Loaded = func(kv.Partition) {}
	}
	if o.Random == nil {
		o.Random = rand.Reader
	}
	return o
}
