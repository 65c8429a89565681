package sim

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/frontend/resp/resptest"
	"github.com/distributedstorage/ds/internal/kv/wire"
)

// serialMixes are sets of commands that meet in one mechanism. K and L stand for two keys in either order, N
// for a number, X and Y for large values of one length, and MANY for words that fill several pages. "then"
// joins the commands of a pipeline.
var serialMixes = map[string]struct {
	batches int
	lines   []string
}{
	"key queues": {600, []string{"incr K then incr L", "get K", "incr K ; get L", "eval K : return redis.call('mget', 'K', 'L')"}},
	"discarded runs": {200, []string{"mset K N L N", "del K", "mget K L", "incr K", "rename K L",
		"eval : return redis.call('get', 'K') or redis.call('flushdb')",
		"eval K : return redis.call('get', 'L') or redis.call('incr', 'K')",
		"eval : return redis.call('get', 'K') or redis.call('del', 'L')"}},
	"large values": {30, []string{"mset K X L Y", "set K X", "get K", "get K", "get K", "mget K L", "rename K L", "setrange K 0 N"}},
	"pages": {150, append(slices.Repeat([]string{"hget K N"}, 12), "hset K MANY", "hset K N new", "hdel K N ; hget L N", "copy K L replace",
		"eval : return redis.call('hget', 'K', N) or redis.call('hset', 'L', N, 'absent')")},
}

// serialCall is a request of a batch. Commands that are joined by ";" form a transaction.
type serialCall struct {
	conn         step.ConnID
	line, answer string
}

func (c serialCall) String() string { return fmt.Sprintf("{%d %.80q %.80q}", c.conn, c.line, c.answer) }

// Without faults, every request succeeds, and caches, reruns and batching are invisible: the replies to
// concurrent pipelines are those of some serial order in an in-memory model.
func TestRepliesMatchASerialOrder(t *testing.T) {
	for name, mix := range serialMixes {
		t.Run(name, func(t *testing.T) {
			s := newHarness(t, func(c *step.Config) {
				c.HotBytes, c.Trees.PageBytes, c.Trees.CheckpointBytes, c.Trees.CacheBytes = 1<<16, 64, 60, 1
			})
			defer s.Close()
			rng, models := rand.New(rand.NewPCG(1, 1)), []*resptest.Core{resptest.New(func() int64 { return 1 })}
			for batch := range mix.batches {
				calls := s.runBatch(rng, mix.lines)
				var next []*resptest.Core
				for _, model := range models {
					next = s.appendOutcomes(next, model, calls)
				}
				if models = next; len(models) == 0 {
					t.Fatalf("batch %d has no serial order: %v", batch, calls)
				}
			}
			s.requireIdle()
		})
	}
}

// runBatch sends a few random lines on several connections, and waits for their replies.
func (s *harness) runBatch(rng *rand.Rand, lines []string) (calls []serialCall) {
	first, conn := s.tag+1, step.ConnID('1')
	for range 1 + rng.IntN(4) {
		k, n := rng.IntN(2), rng.IntN(20)
		line := lines[rng.IntN(len(lines))]
		words := []string{"MANY", strings.Trim(fmt.Sprint(rng.Perm(40)), "[]"), "K", "ab"[k : k+1], "L", "ba"[k : k+1], "N", fmt.Sprint(n)}
		if strings.Contains(line, "X") {
			large := func(n int) string { return strings.Repeat(string(rune('a'+n)), wire.LargeValue+1) }
			words = append(words, "X", large(n), "Y", large(n+1))
		}
		conn += step.ConnID(min(1, rng.IntN(4)))
		for line := range strings.SplitSeq(strings.NewReplacer(words...).Replace(line), " then ") {
			calls = append(calls, serialCall{conn: conn, line: line})
			in := s.parseCall(calls[len(calls)-1])
			s.tag++
			in.Tag = s.tag
			s.Router.Step(in)
		}
		s.SettlePartly(rng.IntN(5) / 4)
	}
	s.Settle()
	for i := range calls {
		for ticks := 0; s.answers[first+uint64(i)] == "" && ticks < 100; ticks++ {
			s.Pass(step.TickInterval)
		}
		calls[i].answer = s.answers[first+uint64(i)]
	}
	return calls
}

// parseCall returns the request that the front end would send.
func (s *harness) parseCall(c serialCall) step.Input {
	in := step.Input{Kind: step.InRequest, Op: step.OpMultiKey}
	for line := range strings.SplitSeq(c.line, " ; ") {
		in.Statements = append(in.Statements, s.parseStatement(line))
	}
	if p := in.Statements[0]; len(in.Statements) > 1 {
		in.Op = step.OpExec
	} else if p.Script == nil && len(p.Keys) == 1 {
		in = commandInput(c.line)
	}
	in.Conn = c.conn
	return in
}

// appendOutcomes appends the distinct states after each order of the calls that yields their answers.
func (s *harness) appendOutcomes(states []*resptest.Core, model *resptest.Core, calls []serialCall) []*resptest.Core {
	if len(calls) == 0 && !slices.ContainsFunc(states, func(m *resptest.Core) bool { return m.State() == model.State() }) {
		return append(states, model)
	}
	for i, c := range calls {
		if slices.ContainsFunc(calls[:i], func(earlier serialCall) bool { return earlier.conn == c.conn }) {
			continue
		}
		next, in := model.Clone(), s.parseCall(c)
		if reply, body := next.Execute(&in); resptest.FormatReply(&reply, body) == c.answer {
			states = s.appendOutcomes(states, next, slices.Concat(calls[:i], calls[i+1:]))
		}
	}
	return states
}
