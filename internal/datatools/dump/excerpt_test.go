package dump

import (
	"bytes"
	"io"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/test/require"
)

func TestExcerptHasTheSelectedRecords(t *testing.T) {
	const selected = `{"key":"s","value":"v","expires":5,"db":2} {"key":"","value":""} {"key":"s","value":"again"}
		{"key":"z","type":"zset","value":[["a",-0],["","-inf"]]} {"key":"e","type":"list","value":[]}
		{"key":"h","type":"hash","value":[["f","v",7],["g",""]]}
		{"key":"x","type":"stream","value":[["entry","1-5","a",""]]}`
	const unread = `{"key":"unread","value":"v"} {"key":"unread","type":"set","value":["a"]}`
	open := func(text string) Reader {
		r, err := Open(strings.NewReader(text))
		require.NoError(t, err)
		return r
	}
	describe := func(from Reader) string {
		var text strings.Builder
		w := NewJSON(&text)
		for r, err := from.Next(); err != io.EOF; r, err = from.Next() {
			require.NoError(t, err)
			if string(r.Key) != "unread" {
				require.NoError(t, w.Write(r))
			}
		}
		require.NoError(t, w.Close())
		return text.String()
	}
	selects := func(_ int, key []byte) (bool, error) { return string(key) != "other", nil }

	var file bytes.Buffer
	require.NoError(t, WriteExcerpt(&file, open(`{"key":"other","value":"v"}`+unread+selected), selects))
	excerpt, err := OpenExcerpt(&file)
	require.NoError(t, err)
	require.Equal(t, MayRepeatKeys(excerpt), true)
	require.Equal(t, describe(excerpt), describe(open(selected)))
	require.ErrorContains(t, WriteExcerpt(&file, open(selected+`{"key":"other","value":"`), selects), "EOF")
}
