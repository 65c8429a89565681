package valuelog_test

import (
	"bytes"
	"fmt"
	"os"
	"testing"

	"github.com/distributedstorage/ds/internal/kv/wire"
	"github.com/distributedstorage/ds/internal/server/replica"
	"github.com/distributedstorage/ds/internal/server/store/valuelog"
	"github.com/distributedstorage/ds/internal/test/require"
)

func verify(s *valuelog.Store, key []byte) wire.Status {
	from := &replica.Fetch{}
	for {
		if status := s.Verify(0, key, from); status != replica.StatusDeferred {
			return status
		}
		from.Run()
	}
}

// Verify reads values of any length and alignment from the file, and not from memory. A corrupt one can be
// rewritten, even after a read has returned it intact from memory.
func TestVerifyReadsTheFile(t *testing.T) {
	s, err := valuelog.Open(t.TempDir(), valuelog.Options{Synchronous: true})
	require.NoError(t, err)
	defer s.Close()
	for i, length := range []int{1, 100, 4095, 4096, 4097, 20_000} {
		w := live(fmt.Sprint("key", i), noise(length, byte(i)), 1)
		apply(t, s, w)
		name, offset := s.Locate(0, w.Key)
		s.Read(0, w.Key, nil) // caches it again
		if status := verify(s, w.Key); status != wire.StatusOK {
			t.Fatalf("%d intact bytes: status %d", length, status)
		}
		overwrite(t, name, offset+int64(length-1), ^w.Value[length-1])
		if status := verify(s, w.Key); status != wire.StatusCorrupt {
			t.Fatalf("%d bytes, the last one corrupt: status %d", length, status)
		}
		if _, got, _, _ := s.Read(0, w.Key, nil); !bytes.Equal(got, w.Value) {
			t.Fatalf("%d bytes: the cached value is gone", length)
		}
		apply(t, s, w)
		if status := verify(s, w.Key); status != wire.StatusOK || s.CorruptCount() != 0 {
			t.Fatalf("%d bytes after the repair: status %d, %d corrupt", length, status, s.CorruptCount())
		}
	}
	name, _ := s.Locate(0, []byte("key5"))
	require.NoError(t, os.Truncate(name, 0))
	if status := verify(s, []byte("key5")); status != wire.StatusCorrupt {
		t.Errorf("behind the end of its file: status %d", status)
	}
}

func overwrite(t *testing.T, name string, offset int64, b byte) {
	t.Helper()
	f, err := os.OpenFile(name, os.O_WRONLY, 0)
	require.NoError(t, err)
	defer f.Close()
	if _, err := f.WriteAt([]byte{b}, offset); err != nil {
		t.Fatal(err)
	}
}
