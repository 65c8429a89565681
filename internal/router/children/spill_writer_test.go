package children

import (
	"bytes"
	"errors"
	"io"
	"path/filepath"
	"testing"
	"testing/synctest"

	"github.com/distributedstorage/ds/internal/test/require"
)

// The client stops reading in the middle of a write, and another dump wants the turn.
func TestSpilledDumpArrivesWholeAndInOrder(t *testing.T) {
	dir, dump := t.TempDir(), make([]byte, 100_000)
	for i := range dump {
		dump[i] = byte(i % 251)
	}
	for _, failure := range []error{nil, errors.New("dsctl has failed")} {
		synctest.Test(t, func(t *testing.T) {
			client, to := io.Pipe()
			w := startSpillWriter(to, dir)
			go func() {
				for _, part := range [][]byte{dump[:80_000], dump[80_000:90_000], dump[90_000:]} {
					if n, err := w.Write(part); n != len(part) || err != nil {
						t.Errorf("%d of %d bytes were written: %v", n, len(part), err)
					}
				}
				to.CloseWithError(w.finish(failure))
			}()
			synctest.Wait()
			w.startSpilling()
			synctest.Wait()
			got, err := io.ReadAll(client)
			require.Equal(t, err, failure)
			require.Equal(t, bytes.HasPrefix(dump, got), true)
			require.Equal(t, len(got) == len(dump), failure == nil)
		})
	}
	left, _ := filepath.Glob(filepath.Join(dir, "*"))
	require.Equal(t, len(left), 0)
}

func TestSpillWriterReportsWhatItCannotDeliver(t *testing.T) {
	gone := errors.New("the client is gone")
	for _, spills := range []bool{false, true} {
		client, to := io.Pipe()
		client.CloseWithError(gone)
		w := startSpillWriter(to, t.TempDir())
		if spills {
			w.startSpilling()
		}
		require.Success(t)(io.WriteString(w, "dump"))
		require.ErrorIs(t, w.finish(nil), gone)
	}

	w := startSpillWriter(io.Discard, filepath.Join(t.TempDir(), "missing"))
	w.startSpilling()
	_, err := io.WriteString(w, "dump")
	require.ErrorContains(t, w.finish(err), "missing")
}
