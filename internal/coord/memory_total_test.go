package coord

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/rounds"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/fault"
	"github.com/distributedstorage/ds/internal/kv/wire"
	"github.com/distributedstorage/ds/internal/test/require"
)

// TestBudgetsShareTotal creates large values while the clients' buffers take none or all of the total. The
// values leave as much of the limit free as one of them takes.
func TestBudgetsShareTotal(t *testing.T) {
	const total, budget, pageBudget = 1 << 30, 1 << 20, 64 << 20
	setRange := command.Table[slices.IndexFunc(command.Table, func(c *command.Command) bool { return c.Name == "setrange" })]
	for name, c := range map[string]struct {
		total, clientBytes, length int64
		values, pageBytes          int
	}{
		"alone":                           {total, 0, budget / 8, 7, pageBudget},
		"budgets above the total":         {1, 0, budget / 8, 7, pageBudget},
		"the page cache gives way first":  {total, total - 44<<20, budget / 8, 7, 31<<20 + budget/8},
		"nothing is free":                 {total, total, budget / 16, 3, pageBudget / 4},
		"value above the guaranteed part": {total, total, budget, 1, pageBudget / 4},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t, wire.DurabilityAlways)
			cfg := &r.core.base.Config
			cfg.TotalBytes, cfg.LargeBytes, cfg.HotBytes, cfg.Trees.CacheBytes = c.total, budget, 8<<20, pageBudget
			cfg.Trees.FlatBytes = 0 // so that SETRANGE allocates the whole value
			r.core.work.InitBudgets()
			r.e.ClientBytes = c.clientBytes
			batch := batchOf(setRange, 20)
			for i := range batch {
				batch[i].N, batch[i].Value = c.length-1, []byte("x")
			}
			r.step(batch...)
			for range 3 {
				r.step(r.responses()...)
			}
			values := 0
			r.core.work.Ops.Each(func(o *rounds.Op) {
				if len(o.NewValue) > 0 {
					values++
				}
			})
			require.Equal(t, values, c.values)
			require.Equal(t, r.core.pages.Cache.CacheBytes, c.pageBytes)
		})
	}
}

// TestTransactionBesideRequestTable runs a transaction that needs most of its budget. It fits alone, and is
// refused while the request table has its memory.
func TestTransactionBesideRequestTable(t *testing.T) {
	value := make([]byte, 1<<20)
	long := &command.Command{Run: func(*command.Record, *command.Args, *command.Env) command.Reply {
		return command.Reply{Kind: command.Bulk, Bytes: value}
	}}
	p := step.Statement{Cmd: long, Keys: [][]byte{[]byte("k")}, DBs: []kv.DB{0}, Args: []command.Args{{}}}
	for hints, want := range map[int]fault.Kind{0: fault.OK, 50: fault.NoTxnMemory} {
		r := newRig(t, wire.DurabilityAlways)
		cfg := &r.core.base.Config
		cfg.TotalBytes, cfg.TxnBytes, cfg.TableBudget = 1, 4<<20, 4<<20
		cfg.LargeBytes, cfg.Trees.CacheBytes = 1<<20, 1<<20
		batch := batchOf(command.Set, hints)
		for i := range batch {
			batch[i].Key = fmt.Appendf(make([]byte, 64_000), "%d", i)
		}
		r.step(batch...)
		for link := range r.core.peers.Links {
			r.step(step.Input{Kind: step.InLinkDown, Link: link})
		}
		r.step(step.Input{Kind: step.InRequest, Op: step.OpExec, Conn: 99, Statements: []step.Statement{p}})
		require.Equal(t, len(r.e.Replies), 1)
		require.Equal(t, r.e.Replies[0].Fault, want)
	}
}

// TestIndexerTakesFromTotal checks that the budgets shrink only while an indexer runs.
func TestIndexerTakesFromTotal(t *testing.T) {
	const total, pageBudget = 1 << 30, 64 << 20
	r := newRig(t, wire.DurabilityAlways)
	cfg := &r.core.base.Config
	cfg.TotalBytes, cfg.Trees.CacheBytes = total, pageBudget
	r.step()
	free := r.e.FreeBytes
	for _, c := range []struct{ indexer, pageBytes int64 }{{total / 4, pageBudget}, {total, pageBudget / 4}, {0, pageBudget}} {
		r.e.IndexerBytes = c.indexer
		r.step()
		require.Equal(t, r.e.FreeBytes, free-c.indexer)
		require.Equal(t, int64(r.core.pages.Cache.CacheBytes), c.pageBytes)
	}
}

// TestTransactionBesideIndexer runs a transaction with a reply of 1 MiB, while the indexer has the whole total.
// It fits if that is a value of the permitted size. Otherwise its error is final, and names the setting.
func TestTransactionBesideIndexer(t *testing.T) {
	value := make([]byte, 1<<20)
	long := &command.Command{Run: func(*command.Record, *command.Args, *command.Env) command.Reply {
		return command.Reply{Kind: command.Bulk, Bytes: value}
	}}
	p := step.Statement{Cmd: long, Keys: [][]byte{[]byte("k")}, DBs: []kv.DB{0}, Args: []command.Args{{}}}
	for maxValue, wantRefusal := range map[int64]bool{1 << 20: false, 64 << 10: true} {
		r := newRig(t, wire.DurabilityAlways)
		cfg := &r.core.base.Config
		cfg.TotalBytes, cfg.TxnBytes, cfg.MaxValue = 1<<30, 4<<20, maxValue
		r.e.IndexerBytes = cfg.TotalBytes
		r.step()
		r.step(step.Input{Kind: step.InRequest, Op: step.OpExec, Conn: 99, Statements: []step.Statement{p}})
		for i := 0; i < 3 && len(r.e.Replies) == 0; i++ {
			r.step(r.responses()...)
		}
		require.Equal(t, len(r.e.Replies), 1)
		require.Equal(t, r.e.Replies[0].Fault, fault.OK)
		require.Equal(t, strings.Contains(r.e.Replies[0].Text, "--search-memory"), wantRefusal)
	}
}

// TestTransactionBorrowsSpareMemory runs a transaction that needs about 3 MiB, with a budget of 1 MiB.
func TestTransactionBorrowsSpareMemory(t *testing.T) {
	value := make([]byte, 1<<20)
	long := &command.Command{Run: func(*command.Record, *command.Args, *command.Env) command.Reply {
		return command.Reply{Kind: command.Bulk, Bytes: value}
	}}
	p := step.Statement{Cmd: long, Keys: [][]byte{[]byte("k")}, DBs: []kv.DB{0}, Args: []command.Args{{}}}
	for name, c := range map[string]struct {
		maxLoan, spare, indexer, budget, tables, margin int64 // in MiB
	}{
		"no keys":                    {8, 8, 0, 9, 0, 0},
		"some keys":                  {8, 4, 0, 5, 0, 0},
		"full of keys":               {8, 0, 0, 1, 0, 0},
		"explicit budget":            {0, 8, 0, 1, 0, 0},
		"the indexer takes a part":   {8, 8, 4, 5, 0, 0},
		"the indexer takes it all":   {8, 8, 8, 1, 0, 0},
		"more than the loan's limit": {4, 8, 0, 5, 0, 0},
		"a margin stays free":        {8, 8, 0, 5, 0, 4},
		"tables take a part":         {8, 8, 0, 5, 4, 0},
		"tables take more than all":  {8, 8, 0, 1, 20, 0},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t, wire.DurabilityAlways)
			cfg := &r.core.base.Config
			cfg.TotalBytes, cfg.TxnBytes, cfg.TableBudget = 1, 1<<20, 1<<20
			cfg.LargeBytes, cfg.Trees.CacheBytes, cfg.MaxTxnLoan = 256<<10, 1<<20, c.maxLoan<<20
			r.e.SpareBytes, r.e.IndexerBytes = c.spare<<20, c.indexer<<20
			r.e.ClientTableBytes, cfg.LoanMargin = c.tables<<20, c.margin<<20
			r.step(step.Input{Kind: step.InRequest, Op: step.OpExec, Conn: 99, Statements: []step.Statement{p}})
			for i := 0; i < 3 && len(r.e.Replies) == 0; i++ {
				r.step(r.responses()...)
			}
			require.Equal(t, r.core.work.TxnBudget()>>20, c.budget)
			require.Equal(t, len(r.e.Replies), 1)
			require.Equal(t, r.e.Replies[0].Fault, fault.OK)
			require.Equal(t, strings.Contains(r.e.Replies[0].Text, "bytes of memory (--transaction-budget)"), c.budget == 1)
		})
	}
}

// The driver frees garbage before the two steps that allocate for all of a transaction's keys.
func TestTransactionAnnouncesItsKeys(t *testing.T) {
	const keys, leastBytes = 100, 400
	r, announcements := newRig(t, wire.DurabilityAlways), 0
	r.core.base.Config.Heap = func(bytes int) {
		if bytes >= keys*leastBytes {
			announcements++
		}
	}
	p := step.Statement{Cmd: command.Set, DBs: make([]kv.DB, keys), Args: make([]command.Args, keys)}
	for i := range keys {
		p.Keys = append(p.Keys, []byte{byte(i)})
	}
	r.step(step.Input{Kind: step.InRequest, Op: step.OpMultiKey, Conn: 99, Statements: []step.Statement{p}})
	for i := 0; i < 3 && len(r.e.Replies) == 0; i++ {
		r.step(r.responses()...)
	}
	require.Equal(t, announcements, 2)
}
