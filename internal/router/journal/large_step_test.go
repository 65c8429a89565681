package journal

import (
	"bytes"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	routers "github.com/distributedstorage/ds/internal/router/raftcore"
	"github.com/distributedstorage/ds/internal/test/allocs"
	"github.com/distributedstorage/ds/internal/test/require"
)

// A large step has the bytes that Pebble's own methods give it, which earlier releases read.
func TestLargeStepIsAPebbleBatch(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	drawText := func() string { return strings.Repeat("x", random.IntN(1<<random.IntN(16))) }
	for range require.Seeds(t, 200) {
		var s script
		var want pebble.Batch
		for range 1 + random.IntN(5) {
			key, value := "k"+drawText(), drawText()
			switch random.IntN(4) {
			case 0:
				s.set(1, key, value)
				require.NoError(t, want.Set(prefixKey(key), []byte(value), nil))
			case 1:
				s.shared(1, key, []byte(value))
				require.NoError(t, want.Set(prefixKey(key), []byte(value), nil))
			case 2:
				s.del(1, key)
				require.NoError(t, want.Delete(prefixKey(key), nil))
			case 3:
				s.delRange(1, key, "l"+value)
				require.NoError(t, want.DeleteRange(prefixKey(key), prefixKey("l"+value), nil))
			}
		}
		large := &largeStep{s.Journal, s.JournalBytes}
		got := (&segment{large: large}).takeProposal().Collect().Join(0)
		if !bytes.Equal(got, want.Repr()) || len(got) > large.estimateSize() {
			t.Fatalf("the step of at most %d bytes is %.200q, want %.200q", large.estimateSize(), got, want.Repr())
		}
	}
}

// The journal does not copy a large step for its proposal, or when it applies it.
func TestLargeStepIsNotCopied(t *testing.T) {
	const size = minMemTable * 7 / 8
	r := newHintRun(t, vfs.NewMem())
	var s script
	s.shared(1, makeHintKey(1), make([]byte, size))
	proposal := (&segment{large: &largeStep{s.Journal, s.JournalBytes}}).takeProposal()
	applied := routers.Applied{Step: proposal.Collect()}
	n := allocs.Of(func() {
		proposal(func([]byte) {})
		require.NoError(t, r.j.applyStep(&applied))
	})
	if n > size/2 {
		t.Errorf("a step of %d bytes allocates %d", size, n)
	}
}
