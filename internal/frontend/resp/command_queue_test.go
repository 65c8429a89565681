package resp

import (
	"bytes"
	"fmt"
	"math/rand"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/command/script"
	"github.com/distributedstorage/ds/internal/command/spec"
	"github.com/distributedstorage/ds/internal/test/require"
)

// The session's owner may take the chunks of a transaction after any input.
func TestTakenChunksReturnInOrder(t *testing.T) {
	for seed := range require.Seeds(t, int64(40)) {
		rng, r := rand.New(rand.NewSource(seed)), newRig(nil)
		input, log := []byte("MULTI\r\n"), ""
		for i := 0; len(log) < 2*smallTransaction; i++ {
			text := strings.Repeat(fmt.Sprint("<", i, ">"), 1+rng.Intn(1<<rng.Intn(19)))
			command := encodeCommand("APPEND", "log", text)
			if len(text) < 1000 && rng.Intn(2) == 0 {
				command = []byte("APPEND log " + text + "\n")
			}
			input, log = append(input, command...), log+text
		}
		var taken [][]byte
		for len(input) > 0 {
			piece := bytes.Clone(input[:min(len(input), 1+rng.Intn(64<<10))])
			r.feed(piece)
			input = input[len(piece):]
			clear(piece)
			if r.s.TransactionBytes() > 0 && rng.Intn(2) == 0 {
				taken = append(taken, r.s.TakeChunks()...)
				require.Equal(t, r.s.TransactionBytes(), 0)
			}
		}
		require.Equal(t, len(r.s.Feed(encodeCommand("EXEC"), nil)), 0)
		require.Equal(t, r.s.HasTakenChunks(), taken != nil)
		announced := r.s.CountBytesToAdmit()
		r.s.Admit(taken)
		require.Equal(t, r.s.TransactionBytes(), announced)
		require.Equal(t, len(r.s.TakeChunks()), 0)
		r.resume()
		r.takeOutput()
		expect(t, r.call("GET", "log"), fmt.Sprintf("$%d\r\n%s\r\n", len(log), log))
	}
}

func TestEndOfTransactionDropsTakenChunks(t *testing.T) {
	for _, end := range []string{"DISCARD", "RESET", "UNKNOWN"} {
		r := newRig(nil)
		r.call("MULTI")
		r.call("SET", "k", strings.Repeat("v", 2*smallTransaction))
		r.s.TakeChunks()
		r.call(end)
		require.Equal(t, r.s.HasTakenChunks(), false)
		require.Equal(t, r.call("EXEC")[0], '-')
	}
}

// A pause delays the admission of the transactions that it holds, also if it begins after their EXEC.
func TestPausedExecAsksForNoMemory(t *testing.T) {
	large := strings.Repeat("v", 2*smallTransaction)
	for _, c := range []struct {
		words             []string
		pausesAll, isHeld bool
	}{
		{[]string{"SET", "k", large}, false, true},
		{[]string{"EVAL", "return 1", "0", large}, false, true},
		{[]string{"EVAL_RO", "return 1", "0", large}, false, false},
		{[]string{"ECHO", large}, false, false},
		{[]string{"ECHO", large}, true, true},
	} {
		r := newRig(nil)
		r.call("MULTI")
		r.call(c.words...)
		r.s.Feed(encodeCommand("EXEC"), nil)
		r.host.Pause(100, c.pausesAll)
		require.Equal(t, r.s.Runnable(), c.isHeld)
		r.s.Resume(nil)
		require.Equal(t, r.s.AwaitsOthers(), c.isHeld)
		require.Equal(t, r.s.CountBytesToAdmit() == 0, c.isHeld)
		r.host.Unpause()
		r.resume()
		require.Equal(t, strings.HasPrefix(r.takeOutput(), "*1\r\n"), true)
	}
}

func TestQueuedCommandKeepsItsNewName(t *testing.T) {
	r := newRig(func(l *Limits) { l.Renamed = spec.Renamed{"incr": "", "raise": "incr"} })
	expect(t, r.transact("RAISE n", "RAISE n"), "*2 :1 :2")
}

// As in Redis, EXEC finds the scripts of a transaction.
func TestQueuedCallFindsALaterScript(t *testing.T) {
	const source = "return 7"
	r := newRig(nil)
	r.call("MULTI")
	r.call("EVALSHA", script.SHA([]byte(source)), "0")
	code, _ := script.Compile([]byte(source))
	r.host.scripts.Add(code)
	expect(t, oneLine(r.call("EXEC")), "*1 :7")
}

func TestStatementsMustFitTheRoom(t *testing.T) {
	const room = 1 << 20
	r := newRig(nil)
	r.s.SetRoom(Room{Transaction: room})
	r.call("MULTI")
	r.feed([]byte(strings.Repeat("INCR n\r\n", room/100)))
	require.Equal(t, strings.Count(r.takeOutput(), transactionLimitText(room)), 1)
	expect(t, oneLine(r.call("EXEC")), "-"+errExecAbort)
	expect(t, oneLine(r.call(strings.Fields("DEL"+strings.Repeat(" k", room/100))...)), "-"+transactionLimitText(room))
	expect(t, r.transact("INCR n"), "*1 :1")
}

func TestCommandWithManyKeysAsksForMemory(t *testing.T) {
	for _, c := range []struct {
		start        []string
		asks, isHeld bool
	}{
		{[]string{"DEL"}, true, true},
		{[]string{"EXISTS"}, true, false},
		{[]string{"EVAL_RO", "return 1", "2000"}, true, false},
		{[]string{"RPUSH"}, false, false},
	} {
		r := newRig(nil)
		requests := r.s.Feed(encodeCommand(repeatWord("k", 2000, c.start...)...), nil)
		require.Equal(t, len(requests) == 0, c.asks)
		if !c.asks {
			continue
		}
		require.Equal(t, r.s.CountBytesToAdmit()+smallTransaction, 2000*(statementKeyBytes+lockedKeyBytes))
		r.host.Pause(100, false)
		r.s.Resume(nil)
		require.Equal(t, r.s.CountBytesToAdmit() == 0, c.isHeld)
		r.host.Unpause()
		r.resume()
		require.Equal(t, r.takeOutput()[0], ':')
		require.Equal(t, r.s.HeldBytes(), 0)
	}
}
