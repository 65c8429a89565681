package valuelog_test

import (
	"bytes"
	"fmt"
	"sort"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/distributedstorage/ds/internal/kv/wire"
	"github.com/distributedstorage/ds/internal/server/store/valuelog"
	"github.com/distributedstorage/ds/internal/test/allocs"
	"github.com/distributedstorage/ds/internal/test/require"
	"github.com/distributedstorage/ds/internal/test/storetest"
)

// go test -fuzz FuzzDamagedVolume -fuzztime 60s ./internal/server/store/valuelog

const fuzzKeys = 40

// maxOpenAlloc is how many bytes opening a small volume may allocate, regardless of the lengths in its
// files.
const maxOpenAlloc = 64 << 20

func fuzzValue(i int) []byte { return bytes.Repeat([]byte{byte(i + 1)}, 10+i*97) }

// fuzzVolume returns a volume with a checkpoint, older segments and a log to replay.
func fuzzVolume(f *testing.F) *vfs.MemFS {
	fs := vfs.NewMem()
	for half := range 2 {
		s := openAt(f, "volume", valuelog.Options{FS: fs, SegmentSize: small.SegmentSize, Synchronous: true})
		for i := half * fuzzKeys / 2; i < (half+1)*fuzzKeys/2; i++ {
			apply(f, s, live(fmt.Sprint(i), fuzzValue(i), uint64(i+1)))
		}
		require.Success(f)(s.Sync())
		require.NoError(f, s.Close())
	}
	return fs
}

// FuzzDamagedVolume opens a volume with one corrupt file. Either Open fails, or every successful read
// returns the value that was written. Nothing may panic.
func FuzzDamagedVolume(f *testing.F) {
	base := fuzzVolume(f)
	files, err := base.List("volume")
	require.NoError(f, err)
	sort.Strings(files)
	for file := range files {
		f.Add(uint8(file), uint16(9000), []byte{})   // removed
		f.Add(uint8(file), uint16(0), []byte("abc")) // overwritten
		f.Add(uint8(file), uint16(30), []byte{})     // truncated
		f.Add(uint8(file), uint16(200), []byte{0xff})
	}
	f.Fuzz(func(t *testing.T, file uint8, at uint16, with []byte) {
		fs := vfs.NewMem()
		require.Success(t)(vfs.Clone(base, fs, "volume", "volume"))
		require.NoError(t, storetest.Damage(fs, "volume/"+files[int(file)%len(files)], int(at), with))
		var s *valuelog.Store
		var err error
		if cost := allocs.Of(func() {
			s, err = valuelog.Open("volume", valuelog.Options{FS: fs, SegmentSize: small.SegmentSize, Synchronous: true})
		}); cost > maxOpenAlloc {
			t.Fatalf("opening cost %d bytes", cost)
		}
		if err != nil {
			if !bytes.Contains([]byte(err.Error()), []byte("volume ")) {
				t.Fatalf("the error names no volume: %v", err)
			}
			return
		}
		defer s.Close()
		for i := range fuzzKeys {
			head, value, _, status := s.Read(0, []byte(fmt.Sprint(i)), nil)
			if status == wire.StatusOK && !bytes.Equal(value, fuzzValue(i)) {
				t.Fatalf("key %d, version %v, has a value that was never written", i, head.Version)
			}
		}
	})
}
