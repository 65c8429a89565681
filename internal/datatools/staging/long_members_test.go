package staging

import (
	"bufio"
	"bytes"
	"fmt"
	"runtime"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/datatools/dump"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/test/allocs"
	"github.com/distributedstorage/ds/internal/test/require"
)

// The store in the same container needs the memory while a restore sends a member.
func TestDumpIsSortedWithOneCopyOfALongMember(t *testing.T) {
	const members, memberBytes = 5, 4 << 20
	var file bytes.Buffer
	w := dump.NewRDB(&file, 11, t.TempDir())
	for _, kind := range []kv.Type{kv.TypeHash, kv.TypeSet, kv.TypeList} {
		var list dump.MemberList
		for i := range members {
			m := dump.Member{Name: bytes.Repeat([]byte{byte(i)}, memberBytes)}
			if kind == kv.TypeHash {
				m.Name, m.Value = []byte{byte(i)}, m.Name
			}
			list = append(list, m)
		}
		require.NoError(t, w.Write(&dump.Record{Key: []byte(kind.String()), Type: kind, Len: members, Members: list.Members}))
	}
	require.NoError(t, w.Close())
	from, err := dump.OpenRDB(bufio.NewReader(&file))
	require.NoError(t, err)
	b := NewBuffer(kv.TypeSet)
	defer b.Close()
	b.LimitMemory(1 << 20)
	before, visited := allocs.Live(), 0
	for range 3 {
		r, err := from.Next()
		require.NoError(t, err)
		sorted, err := b.Sort(r)
		require.NoError(t, err)
		require.NoError(t, sorted(func(*dump.Member) error {
			visited++
			if held := allocs.Live() - before; held > memberBytes*3/2 {
				return fmt.Errorf("a %s holds %d bytes", r.Type, held)
			}
			return nil
		}))
	}
	require.Equal(t, visited, 3*members)
	runtime.KeepAlive(w)
}

// A long member is a run of its own, between those of its neighbors.
func TestLongMemberKeepsItsPlace(t *testing.T) {
	long := strings.Repeat("x", 200)
	for _, values := range [][]string{{"a", long}, {long, "a"}, {"a", long, long + "y", "b"}} {
		b := NewBuffer(kv.TypeHash)
		defer b.Close()
		b.LimitMemory(100)
		for _, value := range values {
			require.NoError(t, b.Add(&dump.Member{Name: []byte("field"), Value: []byte(value)}))
		}
		var got []string
		require.NoError(t, b.Members(func(m *dump.Member) error {
			got = append(got, string(m.Value))
			return nil
		}))
		require.Equal(t, strings.Join(got, " "), values[len(values)-1])
	}
}
