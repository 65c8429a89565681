package command

import (
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/tree"
	"github.com/distributedstorage/ds/internal/test/require"
)

// newLongKeyspace returns a keyspace in which strings may exceed --max-value.
func newLongKeyspace(t *testing.T) *pagedKeyspace {
	s := newPagedKeyspace(t, tree.DefaultConfig())
	s.longStrings, s.maxValue = true, 100_000
	return s
}

// Redis compresses a payload, so Redisson and RedisShake move a large bitmap or filter with a short one.
func TestSparseValuesFitIntoPayloads(t *testing.T) {
	for _, c := range []struct{ writes, reads string }{
		{"setbit k 5 1|setrange k 32760 across-two-windows|setbit k 16000000 1", "digest k|strlen k|bitcount k"},
		{"setbit k 5 1|setbit k 16000000 0", "digest k|strlen k"},
		{"bf.reserve k 0.01 1000000|bf.madd k a b c", "bf.info k|bf.mexists k a b c d|bf.scandump k 1"},
		{"bf.reserve k 0.01 30 expansion 30000|bf.madd k " + strings.Join(countFrom(0, 40), " "), "bf.info k|bf.mexists k 0 39 40"},
	} {
		from, to := newLongKeyspace(t), newLongKeyspace(t)
		for line := range strings.SplitSeq(c.writes, "|") {
			from.call(line)
		}
		payload := from.call("dump k")
		to.call("set k old px 5")
		require.Equal(t, to.call("restore k 0", payload[:len(payload)-1], "replace"), "ERR DUMP payload version or checksum are wrong")
		require.Equal(t, to.call("restore k 0", payload, "replace"), "OK")
		require.Equal(t, to.call("pttl k"), "-1")
		for line := range strings.SplitSeq(c.reads, "|") {
			require.Equal(t, to.call(line), from.call(line))
		}

		to.longStrings = false
		require.Equal(t, to.call("dump k"), payloadLimitText(100_000))
		require.Equal(t, to.call("restore other 0", payload), payloadLimitText(100_000))
		to.longStrings, to.level = true, kv.LevelDocuments
		to.call("restore other 0", payload)
		require.Equal(t, to.call("exists other"), "0")
	}
}

// The plain payload of such a bitmap exceeds the limit by a few bytes. By default, it has 2^28 bits.
func TestBitmapAtTheLimitFitsIntoAPayload(t *testing.T) {
	s := newLongKeyspace(t)
	s.call("setbit k 799999 1")
	require.Equal(t, s.call("restore copy 0", s.call("dump k")), "OK")
	require.Equal(t, s.call("digest copy"), s.call("digest k"))
}

func TestDenseValuesExceedPayloads(t *testing.T) {
	s, noise := newLongKeyspace(t), make([]byte, 90_000)
	_, _ = rand.NewChaCha8([32]byte{}).Read(noise)
	for range 12 {
		s.call("append string", string(noise))
	}
	s.call("bf.reserve filter 0.01 100000")
	s.call("bf.madd filter", countFrom(0, 1500)...)
	for _, key := range []string{"string", "filter"} {
		s.reserved = 0
		require.Equal(t, s.call("dump", key), payloadLimitText(100_000))
		require.Equal(t, s.reserved <= 2*100_000, true) // the compressed part, and the payload
	}
}
