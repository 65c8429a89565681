package bloom

import (
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/kv/tree"
	"github.com/distributedstorage/ds/internal/test/keyspace"
	"github.com/distributedstorage/ds/internal/test/require"
)

// Each case is a public bug report about another implementation, written like those of reportedCases.
func TestReportedFilterFaults(t *testing.T) {
	for name, steps := range map[string]string{
		"RedisBloom 9: more than 2^32 bits": "bf.reserve k 0.001 350000000 = OK; bf.madd k asdf a s d f = [1 1 1 1 1]; " +
			"bf.mexists k asdf anything = [1 0]; bf.card k = 5",
		"RedisBloom 242: the expansion of a filter that does not scale": "bf.reserve k 0.0001 10000 nonscaling = OK; " +
			"bf.info k = [Capacity 10000 Size 24064 Number of filters 1 Number of items inserted 0 Expansion rate nil]",
		"RedisBloom 699: a capacity beyond any memory": "bf.reserve k 0.01 1000000000000000000 = " +
			"ERR capacity must be in the range [1, 1073741824]; exists k = 0",
	} {
		t.Run(name, func(t *testing.T) { keyspace.NewPaged(t, tree.DefaultConfig()).ExpectSteps(steps) })
	}
}

// RedisBloom 8: once a filter had grown beyond 2^32 bits, it reported every item as present.
func TestFilterGrowsBeyond32Bits(t *testing.T) {
	s := keyspace.NewPaged(t, tree.DefaultConfig())
	s.Call("bf.reserve k 1e-30 1000 expansion 32768")
	s.Call("bf.madd k", keyspace.CountFrom(0, 1010)...)
	s.ExpectSteps("bf.card k = 1010; bf.info k filters = [[2] [Number of filters 2]]; bf.mexists k 0 1009 1010 = [1 1 0]")
}

// redisbloom-py 4 and RedisBloom 107: users load the header with the wrong cursor, or after decoding it as text.
func TestMisloadedHeaderCreatesNothing(t *testing.T) {
	s := keyspace.NewPaged(t, tree.DefaultConfig())
	s.Call("bf.add k a")
	header, _ := scanFilter(s, "k", nil)
	require.Equal(t, s.Call("bf.loadchunk k 0", header), errBadChunk)
	require.Equal(t, s.Call("bf.loadchunk new 0", header), "ERR not found")
	require.Equal(t, strings.HasPrefix(s.Call("bf.loadchunk new 1", string([]rune(header))), errBadChunk), true)
	s.ExpectSteps("exists new = 0; bf.exists k a = 1")
}
