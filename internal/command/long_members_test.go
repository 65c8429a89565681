package command_test

import (
	"bytes"
	"fmt"
	"runtime"
	"testing"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/kv/tree"
	"github.com/distributedstorage/ds/internal/test/allocs"
	"github.com/distributedstorage/ds/internal/test/keyspace"
	"github.com/distributedstorage/ds/internal/test/require"
)

// copyingHost copies the pages that it reads and writes, as a server does, and records the peak of the live heap.
type copyingHost struct {
	*keyspace.Paged
	peak int64
}

// announce counts the live heap, without the stored pages, and an allocation that is about to follow.
func (h *copyingHost) announce(bytes int) {
	for _, page := range h.Pages {
		bytes -= cap(page)
	}
	h.peak = max(h.peak, allocs.Live()+int64(bytes))
}

func (h *copyingHost) ReadPages(r *tree.Reader) {
	for _, p := range r.Missing {
		r.Supply(p.ID, bytes.Clone(h.Pages[p.ID]))
	}
}

func (h *copyingHost) WriteCheckpoint(p *tree.Checkpoint) {
	for i := range p.Len() {
		h.announce(len(p.Content(i)))
	}
	h.Paged.WriteCheckpoint(p)
}

// A full container of 128 MiB has room for four copies of --max-value beside its archiver and a restore.
func TestLongMemberIsInMemoryAtMostFourTimes(t *testing.T) {
	const memberBytes, copies = 4 << 20, 4
	member := make([]byte, memberBytes)
	cfg := tree.DefaultConfig()
	cfg.CacheBytes = memberBytes / 2
	for _, line := range []string{"rpush k%.0s", "lpush k%.0s", "hset k %s"} {
		h := &copyingHost{Paged: keyspace.NewPaged(t, cfg)}
		h.Cache.Heap = h.announce
		var r command.Record
		before := allocs.Live()
		for _, name := range []string{"a", "b", "c", "d", "e"} {
			copy(member, name)
			argv := append(bytes.Fields(fmt.Appendf(nil, line, name)), member)
			e := &command.Env{MaxValue: memberBytes, Trees: &tree.Reader{Cache: h.Cache, Host: h}}
			reply := keyspace.RunArguments(&r, argv, e)
			require.Equal(t, reply.Kind, command.Int)
			r.Value = e.Trees.FitRecord(r.Value)
			e.Trees.ReleaseCheckpoints()
			e.Trees.DropPages()
			h.Cache.Writing(r.Value)
			if held := h.peak - before; held > copies*memberBytes+memberBytes/4 {
				t.Errorf("%q for member %s holds %d bytes", line, name, held)
			}
		}
	}
	runtime.KeepAlive(member)
}
