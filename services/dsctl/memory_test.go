package main

import (
	"math"
	"testing"

	"github.com/distributedstorage/ds/internal/test/require"
)

func TestShareOfTheMemoryLimit(t *testing.T) {
	const limit, unset = 128, math.MaxInt64
	require.Equal(t, countShareBytes(limit, unset, true), 12)
	require.Equal(t, countShareBytes(limit, unset, false), 64)
	require.Equal(t, countShareBytes(limit, 40, true), 40)
	require.Equal(t, countShareBytes(limit, 100, true), 12)
	require.Equal(t, countShareBytes(limit, 100, false), 100)
}
