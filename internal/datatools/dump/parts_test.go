package dump

import (
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/test/require"
)

func TestSplitString(t *testing.T) {
	for value, want := range map[string]string{
		"":             "",
		"abcdef":       "0:abcd+4 4:ef+2 ",
		"abcd":         "0:abcd+4 ",
		"........":     "7:.+8 ",
		".a.b......c.": "1:a.b+4 10:c.+8 ",
		"a........":    "0:a+1 8:.+8 ",
	} {
		var sent strings.Builder
		from := strings.NewReader(strings.ReplaceAll(value, ".", "\x00"))
		require.NoError(t, SplitString("k", from, from.Size(), Limit{Bytes: 4}, func(words []string, growth int) error {
			fmt.Fprintf(&sent, "%s:%s+%d ", words[2], strings.ReplaceAll(words[3], "\x00", "."), growth)
			return nil
		}))
		require.Equal(t, sent.String(), want)
	}
}

func TestSplitIntoPartsOfShortInput(t *testing.T) {
	err := SplitIntoParts(strings.NewReader("abcde"), 8, 4, func(int64, []byte) error { return nil })
	require.Equal(t, err, io.ErrUnexpectedEOF)
}
