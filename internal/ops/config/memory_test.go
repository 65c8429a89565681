package config

import (
	"io"
	"testing"

	"github.com/distributedstorage/ds/internal/test/require"
)

func TestOnlyAutomaticBudgetOfOneContainerBorrows(t *testing.T) {
	for _, memory := range []int64{128 << 20, 256 << 20, 1 << 30, 64 << 30} {
		setMemoryLimit(t, memory)
		r, err := router(t)
		require.NoError(t, err)
		require.Equal(t, r.Core.MaxTxnLoan, 0)
		for value, most := range map[string]int64{"auto": 1 << 30, "16MiB": 16 << 20} {
			s, _, err := StandaloneProgram{}.Parse([]string{"--data", t.TempDir(), "--transaction-budget", value}, io.Discard)
			require.NoError(t, err)
			require.Equal(t, s.Core.TxnBytes+s.Core.MaxTxnLoan, most)
		}
	}
}
