package command

import (
	"testing"

	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/fault"
	"github.com/distributedstorage/ds/internal/test/require"
)

func FuzzDecodeDocument(f *testing.F) {
	hash := Document{Head: kv.Head{Kind: kv.Live, Type: kv.TypeHash}, Content: PackPrefixes([][]byte{[]byte("name"), []byte("value")})}
	whole := hash.Append(nil)
	for n := range len(whole) + 1 {
		f.Add(whole[:n])
	}
	f.Add(append(whole, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0x01))
	f.Fuzz(func(t *testing.T, b []byte) {
		d := DecodeDocument(b)
		if d == nil {
			return
		}
		size := 0
		for name, value := range d.Fields() {
			size += 2 + len(name) + len(value)
		}
		require.Equal(t, size <= len(d.Content), true)
	})
}

func TestOversizedDocumentIsAFailure(t *testing.T) {
	var r Record
	r.Begin(&kv.Head{Kind: kv.Live, Type: kv.TypeJSON, Length: maxDocumentBytes + 1}, make([]byte, maxDocumentBytes+1))
	reply := GetDocument.Run(&r, &Args{}, &Env{})
	require.Equal(t, reply.Text, ErrDocumentTooLarge)
	require.Equal(t, IsDocumentFailure(reply.Text), true)
	for k := range fault.NumKinds {
		require.Equal(t, IsDocumentFailure(k.Text()), k == fault.Corrupt)
	}
}
