package pebblefile

import (
	"context"
	"errors"
	"hash/crc32"
	"os"
	"slices"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// footerSuffix is the length of the version and the magic number, which follow the checksum in a footer.
const footerSuffix = 12

// correctingFile is an sstable that corrects a flipped bit in each read, also on disk. Pebble reads one
// block, or the footer, at a time.
type correctingFile struct {
	vfs.File
	size int64
}

// ReadAt implements io.ReaderAt.
func (f correctingFile) ReadAt(b []byte, offset int64) (int, error) {
	n, err := f.File.ReadAt(b, offset)
	if err != nil {
		return n, err
	}
	sumAt := n - crc32.Size
	if offset+int64(n) == f.size {
		sumAt -= footerSuffix
	}
	if sumAt < 0 {
		return 0, pebble.ErrCorruption
	}
	data := slices.Concat(b[:sumAt], b[sumAt+crc32.Size:])
	if computeChecksum(data) == le.Uint32(b[sumAt:]) {
		return n, nil
	}
	if !correctBit(data, b[sumAt:]) {
		return 0, pebble.ErrCorruption
	}
	copy(b, data[:sumAt])
	copy(b[sumAt+crc32.Size:], data[sumAt:])
	if _, err := f.WriteAt(b, offset); err != nil {
		return 0, err
	}
	return n, f.Sync()
}

// withTable calls read with an sstable, whose blocks are corrected as they are read.
func withTable(path string, read func(*sstable.Reader) error) error {
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	file, err := vfs.Default.OpenReadWrite(path, vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	readable, err := sstable.NewSimpleReadable(correctingFile{file, info.Size()})
	if err != nil {
		return errors.Join(err, file.Close())
	}
	var options pebble.Options
	options.EnsureDefaults()
	table, err := sstable.NewReader(context.Background(), readable, options.MakeReaderOptions())
	if err != nil {
		return errors.Join(err, file.Close())
	}
	defer table.Close()
	return read(table)
}

// visitTable passes on the operations of an sstable, up to its first unreadable block.
func visitTable(table *sstable.Reader, visit func(Operation)) error {
	spans, err := table.NewRawRangeDelIter(context.Background(), sstable.NoFragmentTransforms, sstable.NoReadEnv)
	if err == nil && spans != nil {
		for span, _ := spans.First(); span != nil; span, _ = spans.Next() {
			visit(Operation{uint64(span.LargestSeqNum()), pebble.InternalKeyKindRangeDelete, span.Start, span.End})
		}
		spans.Close()
	}
	points, err := table.NewIter(sstable.NoTransforms, nil, nil, sstable.AssertNoBlobHandles)
	if err != nil {
		return err
	}
	for point := points.First(); point != nil; point = points.Next() {
		value, _, err := point.Value(nil)
		if err == nil {
			visit(Operation{uint64(point.SeqNum()), point.Kind(), point.K.UserKey, value})
		}
	}
	return points.Close()
}
