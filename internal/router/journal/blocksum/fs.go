package blocksum

import (
	"encoding/binary"
	"fmt"
	"strings"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable/block"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// minBytes is the shortest read that is verified. On a checksum mismatch Pebble tries flipping each bit of
// the first 40 KiB, which takes 0.15 s at this length. A long record has its own block. ReadAt on an
// sstable reads only blocks, and a footer of less than 100 bytes.
const minBytes = 16 << 10

// fileSystem verifies the blocks that are read from sstables.
type fileSystem struct{ vfs.FS }

// FS wraps fs so that reading a corrupt block returns an error that wraps pebble.ErrCorruption.
func FS(fs vfs.FS) vfs.FS { return fileSystem{fs} }

// Open implements vfs.FS.
func (f fileSystem) Open(name string, o ...vfs.OpenOption) (vfs.File, error) {
	opened, err := f.FS.Open(name, o...)
	if err != nil || !strings.HasSuffix(name, ".sst") {
		return opened, err
	}
	return &file{File: opened, name: name}, nil
}

// Unwrap implements vfs.FS.
func (f fileSystem) Unwrap() vfs.FS { return f.FS }

// file is an open sstable.
type file struct {
	vfs.File
	name string
}

// ReadAt implements vfs.File.
func (f *file) ReadAt(b []byte, at int64) (int, error) {
	n, err := f.File.ReadAt(b, at)
	if err == nil && n >= minBytes && !checksumOK(b[:n]) {
		return 0, fmt.Errorf("%w: the checksum of the %d bytes at %d of %s is wrong", pebble.ErrCorruption, n, at, f.name)
	}
	return n, err
}

// checksumOK reports whether a block is intact. A block is its data, a compression type byte, and the
// checksum of both.
func checksumOK(b []byte) bool {
	end := len(b) - block.TrailerLen
	sum := block.Checksummer{Type: block.ChecksumTypeCRC32c} // Pebble's default
	return sum.Checksum(b[:end], b[end]) == binary.LittleEndian.Uint32(b[end+1:])
}
