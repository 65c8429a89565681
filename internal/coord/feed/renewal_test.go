package feed

import (
	"testing"

	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/delta"
	"github.com/distributedstorage/ds/internal/test/require"
)

// The archive may lack the value of a suspect or damaged version, so its successor is fed whole.
func TestOnlyArchivedVersionsAreRenewed(t *testing.T) {
	f := &Feed{Base: &step.Base{}, stream: &stream{caughtUp: true, takesRenewals: true}}
	f.stream.Suspect, f.stream.Damaged = span{Low: 1, High: 2}, span{Low: 3, High: 4}
	value := make([]byte, delta.MinValue)
	for seq, want := range map[uint64]bool{1: true, 2: false, 3: true, 4: false, 5: true} {
		previous := kv.Head{Version: kv.Version{Seq: seq}, Kind: kv.Live, Length: delta.MinValue, Checksum: kv.Checksum(kv.Live, 0, value)}
		next := previous
		next.Version.Seq = 6
		require.Equal(t, f.isRenewal(previous, next, value), want)
	}
}
