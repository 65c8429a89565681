package command_test

import (
	"slices"
	"testing"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/fault"
	"github.com/distributedstorage/ds/internal/kv/tree"
	"github.com/distributedstorage/ds/internal/test/keyspace"
	"github.com/distributedstorage/ds/internal/test/require"
)

func FuzzDecodeDocument(f *testing.F) {
	hash := command.Document{Head: kv.Head{Kind: kv.Live, Type: kv.TypeHash}, Content: command.PackPrefixes([][]byte{[]byte("name"), []byte("value")})}
	whole := hash.Append(nil)
	for n := range len(whole) + 1 {
		f.Add(whole[:n])
	}
	f.Add(append(whole, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0x01))
	f.Fuzz(func(t *testing.T, b []byte) {
		d := command.DecodeDocument(b)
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
	var r command.Record
	r.Begin(&kv.Head{Kind: kv.Live, Type: kv.TypeJSON, Length: command.MaxDocumentBytes + 1}, make([]byte, command.MaxDocumentBytes+1))
	reply := command.GetDocument.Run(&r, &command.Args{}, &command.Env{})
	require.Equal(t, reply.Text, command.ErrDocumentTooLarge)
	require.Equal(t, command.IsDocumentFailure(reply.Text), true)
	for k := range fault.NumKinds {
		require.Equal(t, command.IsDocumentFailure(k.Text()), k == fault.Corrupt)
	}
}

// A hash loses fields without a new version, so the indexer relies on the times between which the content holds.
func TestDocumentHasTheLiveFieldsAndTheirTimes(t *testing.T) {
	for _, cfg := range []tree.Config{keyspace.InMemory, keyspace.TinyPieces(64)} {
		s := keyspace.NewPaged(t, cfg)
		s.Call("hset h " + keyspace.Numbered("k# v", 0, 20))
		for i, millis := range []string{"40", "20", "30", "10", "50"} {
			s.Call("hsetex h px " + millis + " fields 1 " + string(rune('a'+i)) + " v")
		}
		stored := s.Records["h"]
		stored.Found.Version.Seq = 7
		for _, c := range []struct {
			now, lastExpired, fieldExpiry int64
			expiring                      string
		}{{0, 0, 10, "abcde"}, {20, 20, 30, "ace"}, {45, 40, 50, "e"}, {50, 50, 0, ""}} {
			s.Now, s.Records["h"] = c.now, stored
			s.DropCache(cfg)
			d := command.DecodeDocument(s.RunInternal(command.GetDocument, "h", command.Args{}, 0).Bytes)
			require.Equal(t, d.Head, stored.Found)
			require.Equal(t, [2]int64{d.LastExpired, d.FieldExpiry}, [2]int64{c.lastExpired, c.fieldExpiry})
			var expiring []byte
			others := 0
			for name, value := range d.Fields() {
				require.Equal(t, string(value), "v")
				if len(name) == 1 {
					expiring = append(expiring, name...)
				} else {
					others++
				}
			}
			slices.Sort(expiring)
			require.Equal(t, string(expiring), c.expiring)
			require.Equal(t, others, 20)
		}
	}
}

// The indexer would take the new content for that of the version that was found.
func TestDocumentThatItsRoundHasWrittenHasNoVersion(t *testing.T) {
	s := keyspace.NewPaged(t, keyspace.InMemory)
	s.Call("json.set j $ [1]")
	s.Call("json.arrappend j $ 2")
	written := s.Committed["j"]
	written.Found.Version.Seq = 7
	d := written.Document(&command.Env{Trees: &tree.Reader{Cache: s.Cache}})
	require.Equal(t, string(d.Content), "[1,2]")
	require.Equal(t, d.Head.Version.Seq, 0)

	s.Call("rpush list a")
	for _, key := range []string{"list", "absent"} {
		require.Equal(t, s.RunInternal(command.GetDocument, key, command.Args{}, 0).Kind, command.Nil)
	}
}
