package journal

import (
	"bytes"
	"fmt"
	"sort"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/distributedstorage/ds/internal/kv/wire"
	"github.com/distributedstorage/ds/internal/test/allocs"
	"github.com/distributedstorage/ds/internal/test/require"
	"github.com/distributedstorage/ds/internal/test/storetest"
)

// go test -fuzz FuzzDamagedJournal -fuzztime 60s ./internal/router/journal

const fuzzRows = 30

// maxOpenAlloc is how many bytes opening a small journal may allocate, even with corrupt length fields.
const maxOpenAlloc = 64 << 20

// fuzzRow returns row i. All rows are small, except one that is longer than a block.
func fuzzRow(i int) (key, value []byte) {
	if i == 0 {
		return []byte{corePrefix, 'l'}, bytes.Repeat([]byte("large"), wire.LargeValue/4)
	}
	return fmt.Appendf([]byte{corePrefix}, "row-%d", i), bytes.Repeat([]byte{byte(i + 1)}, 20+i*61)
}

// fuzzJournal returns a volume with sstables and a WAL.
func fuzzJournal(f *testing.F) *vfs.MemFS {
	fs := vfs.NewMem()
	for half := range 2 {
		j, err := Open("j", Options{Geometry: testGeometry, FS: fs})
		if err == nil {
			_, err = j.NextEpoch()
		}
		for i := half * fuzzRows / 2; i < (half+1)*fuzzRows/2 && err == nil; i++ {
			key, value := fuzzRow(i)
			err = j.db.Set(key, value, pebble.Sync)
		}
		if err == nil {
			err = j.Close()
		}
		require.NoError(f, err)
	}
	return fs
}

// FuzzDamagedJournal opens a journal with one corrupt file. Either that fails with an error that names the
// journal, or every row found is intact. Nothing may panic.
func FuzzDamagedJournal(f *testing.F) {
	base := fuzzJournal(f)
	files, err := base.List("j")
	require.NoError(f, err)
	sort.Strings(files)
	for file := range files {
		f.Add(uint8(file), uint16(60000), []byte{})  // removed
		f.Add(uint8(file), uint16(0), []byte("abc")) // overwritten
		f.Add(uint8(file), uint16(30), []byte{})     // truncated
		f.Add(uint8(file), uint16(200), []byte{0xff})
	}
	want := map[string][]byte{}
	for i := range fuzzRows {
		key, value := fuzzRow(i)
		want[string(key[1:])] = value
	}
	f.Fuzz(func(t *testing.T, file uint8, at uint16, with []byte) {
		fs := vfs.NewMem()
		require.Success(t)(vfs.Clone(base, fs, "j", "j"))
		require.NoError(t, storetest.Damage(fs, "j/"+files[int(file)%len(files)], int(at), with))
		var j *Journal
		var err error
		if cost := allocs.Of(func() { j, err = Open("j", Options{Geometry: testGeometry, FS: fs}) }); cost > maxOpenAlloc {
			t.Fatalf("opening cost %d bytes", cost)
		}
		if err == nil {
			err = j.Load(func(key, value []byte) error {
				if !bytes.Equal(want[string(key)], value) {
					t.Fatalf("row %q was never written", key)
				}
				return nil
			})
			_ = j.Close() // may also fail on a corrupt journal
		}
		if err != nil && !strings.Contains(err.Error(), "journal j") {
			t.Fatalf("the error does not name the journal: %v", err)
		}
	})
}
