package rounds

import (
	"slices"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/wire"
	"github.com/distributedstorage/ds/internal/test/require"
)

func newPoolWork() *Work {
	c := &Work{Base: &step.Base{Config: step.DefaultConfig()}}
	c.InitBudgets()
	return c
}

// newDelete returns the input of a DEL of several keys.
func newDelete(keys string) *step.Input {
	p := step.Statement{Cmd: command.Del}
	for key := range strings.FieldsSeq(keys) {
		p.Keys, p.DBs, p.Args = append(p.Keys, []byte(key)), append(p.DBs, kv.DB(0)), append(p.Args, command.Args{})
	}
	return &step.Input{Statements: []step.Statement{p}}
}

func TestTransactionReusesMemoryOfFinishedOne(t *testing.T) {
	c, in := newPoolWork(), newDelete("a b c")
	allocations := testing.AllocsPerRun(10, func() {
		txn := c.newTxn(in, 0)
		if h := txn.Keys[2]; len(txn.Keys) != 3 || string(h.Key) != "c" || h.Record.Writes > 0 {
			t.Errorf("%d keys, of which the third is %+v", len(txn.Keys), h)
		}
		txn.Keys[2].Record.Writes, txn.state = 1, txnDone
		c.retireTxn(txn)
		c.txns.recycleEnded()
	})
	require.Equal(t, allocations, 0)
}

func TestPoolRefusesTransactionThatMayBeInUse(t *testing.T) {
	for name, txn := range map[string]*Txn{
		"aborted":       {state: txnAborted},
		"unsettled key": {state: txnDone, keysUnsettled: 1},
		"long":          {state: txnDone, long: &longTxn{}},
	} {
		c := newPoolWork()
		c.retireTxn(txn)
		c.txns.recycleEnded()
		if c.txns.take() == txn {
			t.Errorf("%s: the transaction is reused", name)
		}
	}
}

func TestOperationsOfManyTransactionsAreDroppedAtTheNextTick(t *testing.T) {
	c := newPoolWork()
	c.TrimPools()
	txn := c.newTxn(newDelete("a"), 0)
	ops := make([]*Op, txn.memory.limit/lockBytes/4)
	for i := range ops {
		ops[i] = c.Ops.Alloc()
	}
	for _, o := range ops {
		c.Ops.Release(o)
	}
	c.TxnBytes = txn.memory.limit / 8 // of the others
	c.retireTxn(txn)
	c.TrimPools()
	require.Equal(t, countObjects(&c.Ops) >= len(ops), true)
	c.Time.MonoMillis += step.TickInterval
	c.TrimPools()
	require.Equal(t, countObjects(&c.Ops), 0)
}

// The front end counts a long command twice: as input, and as packed arguments.
func TestPackedArgumentsAreNotCopied(t *testing.T) {
	var args command.Args
	argv := [][]byte{[]byte("sinter"), make([]byte, wire.LargeValue), []byte("b")}
	cmd := command.Table[slices.IndexFunc(command.Table, func(c *command.Command) bool { return c.Name == "sinter" })]
	require.Equal(t, cmd.ParseArgs(argv, &args, 1), "")
	in := &step.Input{Shared: true, Statements: []step.Statement{step.NewStatement(cmd, argv, &args, 0)}}
	packed := in.Statements[0].Args[0].Value
	require.Equal(t, sharesStart(newPoolWork().newTxn(in, 0).Statements[0].Args[0].Value, packed), true)
}
