package oracle

import (
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/anishathalye/porcupine"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/test/require"
)

// TestAgainstPorcupine compares linearize with porcupine on small histories, both valid and invalid. If
// porcupine accepts a history only when its model lets the expiry clock step back, linearize may accept it
// or not.
func TestAgainstPorcupine(t *testing.T) {
	verdicts := map[verdict]int{}
	histories := require.Seeds(t, uint64(12_000))
	for seed := range histories {
		rng, does := rand.New(rand.NewPCG(seed, 1)), commandMixes
		if seed%3 == 2 {
			does = headMixes
		}
		h := randomHistory(rng, does)
		h.collectObserved(0)
		calls := h.callsOnKey(0, 0, unknownAll)
		got := linearize(calls, h.MaxValue)
		lenient := checkWithPorcupine(calls, h.MaxValue, false)
		strict := lenient
		if got != asVerdict(lenient) {
			strict = checkWithPorcupine(calls, h.MaxValue, true)
		}
		if got != asVerdict(lenient) && got != asVerdict(strict) {
			for _, c := range calls {
				t.Log(c)
			}
			t.Fatalf("seed %d: verdict %d, porcupine %v", seed, got, lenient)
		}
		if by := orders[seed%uint64(len(orders))]; linearizeWith([]order{by}, calls, h.MaxValue) != got {
			t.Fatalf("seed %d: the verdict is not %d with order %+v", seed, got, by)
		}
		// Omitting calls may make a valid history fail, but must not make an invalid one pass.
		for d := range unknownAll {
			if got := linearize(h.callsOnKey(0, 0, d), h.MaxValue); got == linearizable && !lenient {
				t.Fatalf("seed %d: linearizable at level %d, but not with all calls", seed, d)
			}
		}
		verdicts[got]++
	}
	if require.IsFullScale(t) && min(verdicts[linearizable], verdicts[notLinearizable]) < int(histories/24) {
		t.Errorf("one-sided histories prove little: %v", verdicts)
	}
}

func asVerdict(ok bool) verdict {
	if ok {
		return linearizable
	}
	return notLinearizable
}

// TestMonotonicClock checks that a value that one call found expired is not live for a later call.
// Porcupine accepts these histories unless its model includes the clock.
func TestMonotonicClock(t *testing.T) {
	for _, seeds := range [][2]uint64{{39808, 77}, {24253, 78}, {101004, 78}} {
		h := randomHistory(rand.New(rand.NewPCG(seeds[0], seeds[1])), commandMixes)
		h.collectObserved(0)
		calls := h.callsOnKey(0, 0, unknownAll)
		if !checkWithPorcupine(calls, h.MaxValue, false) {
			t.Errorf("seeds %d: it is not the clock that these contradict", seeds)
		}
		if got := linearize(calls, h.MaxValue); got != notLinearizable || checkWithPorcupine(calls, h.MaxValue, true) {
			t.Errorf("seeds %d: verdict %d", seeds, got)
		}
	}
}

// porcupineState is a key's state, with the number of each client's calls that have taken effect. It does
// not use the lanes of interchangeable calls.
type porcupineState struct {
	cell
	turns [noLane]int
	clock int64 // lower bound of the expiry clock
}

// step runs a call on the state, if it is the call's turn and the expiry clock need not step back for it.
func (s porcupineState) step(c *Call, maxValue int) (bool, porcupineState) {
	switch {
	case s.clock > c.High:
		return false, s
	case c.lane >= noLane:
	case c.isRead():
		if s.turns[c.lane] < c.turn-1 {
			return false, s
		}
	case s.turns[c.lane] != c.turn-1:
		return false, s
	default:
		s.turns[c.lane]++
	}
	ok, next := s.apply(c, maxValue)
	if c.foundNothing() && s.live {
		s.clock = max(s.clock, s.low)
	}
	s.cell = next
	return ok && s.clock <= c.High, s
}

// foundNothing reports whether the reply says that the key was absent or expired.
func (c *Call) foundNothing() bool {
	counts := c.In.Cmd == command.Del || c.In.Cmd == command.PExpire
	return !c.Unknown && (c.Code == command.Nil || counts && c.N == 0)
}

// checkWithPorcupine returns porcupine's verdict. If monotonic is set, the expiry clock never steps back.
func checkWithPorcupine(calls []*Call, maxValue int, monotonic bool) bool {
	var ops []porcupine.Operation
	for i, c := range calls {
		ops = append(ops, porcupine.Operation{ClientId: i, Input: c, Output: c, Call: c.Began, Return: c.Ended})
	}
	return porcupine.CheckOperations(porcupine.Model{
		Init: func() any { return porcupineState{} },
		Step: func(state, input, _ any) (bool, any) {
			ok, next := state.(porcupineState).step(input.(*Call), maxValue)
			if !monotonic {
				next.clock = 0
			}
			return ok, next
		},
	}, ops)
}

// commandMix is the set of commands that a random history uses.
type commandMix []step.Input

var commandMixes = []commandMix{
	{{Cmd: command.Get}, {Cmd: command.Get}, {Cmd: command.Set}, {Cmd: command.Del}, {Cmd: command.IncrBy, Args: command.Args{N: 1}}},
	{
		{Cmd: command.Get}, {Cmd: command.Get}, {Cmd: command.Set}, {Cmd: command.Set, Args: command.Args{Flags: command.GetOld}}, {Cmd: command.Set, Args: command.Args{Flags: command.NX}},
		{Cmd: command.Set, Args: command.Args{Flags: command.XX}}, {Cmd: command.Append}, {Cmd: command.GetDel}, {Cmd: command.Del}, {Cmd: command.IncrBy, Args: command.Args{N: 1}},
	},
	{
		{Cmd: command.Get}, {Cmd: Head}, {Cmd: command.Set}, {Cmd: command.Set}, {Cmd: command.Set, Args: command.Args{Flags: command.GetOld}}, {Cmd: command.Set, Args: command.Args{Flags: command.NX}},
		{Cmd: command.Set, Args: command.Args{Flags: command.XX}}, {Cmd: command.Del}, {Cmd: command.IncrBy, Args: command.Args{N: 1}},
	},
	{{Cmd: command.Get}, {Cmd: Head}, {Cmd: command.Set}, {Cmd: command.Append}, {Cmd: command.Append}, {Cmd: command.Del}},
	{{Cmd: command.Get}, {Cmd: command.Set}, {Cmd: command.Set, Args: command.Args{Flags: command.NX}}, {Cmd: command.DelIfEQ}, {Cmd: command.DelIfEQ}, {Cmd: command.Append}},
	{
		{Cmd: command.Get}, {Cmd: command.Get}, {Cmd: command.Set}, {Cmd: command.Set, Args: command.Args{Flags: command.PX, N: 5}},
		{Cmd: command.PExpire, Args: command.Args{Flags: command.PX, N: 3}}, {Cmd: command.PExpire, Args: command.Args{Flags: command.PX, N: 30}}, {Cmd: command.Del},
	},
}

// headMixes are the mixes in which HEAD is a client's command. In the others it stands for a listing.
var headMixes = []commandMix{
	{{Cmd: command.Get}, {Cmd: Head}, {Cmd: Head}, {Cmd: command.Set}, {Cmd: command.Set, Args: command.Args{Flags: command.NX}}, {Cmd: command.Append}, {Cmd: command.Del}},
	{
		{Cmd: command.Get}, {Cmd: Head}, {Cmd: Head}, {Cmd: command.Set}, {Cmd: command.Set, Args: command.Args{Flags: command.PX, N: 5}},
		{Cmd: command.PExpire, Args: command.Args{Flags: command.PX, N: 3}}, {Cmd: command.PExpire, Args: command.Args{Flags: command.PX, N: 30}}, {Cmd: command.Del},
	},
}

// randomHistory returns a register's replies to three clients with overlapping calls. In every second
// history one reply is falsified. The expiry clock advances by up to 3 per call.
func randomHistory(rng *rand.Rand, of []commandMix) *History {
	h := &History{MaxValue: 1000}
	does := of[rng.IntN(len(of))]
	state, clock, now, open := cell{}, int64(0), int64(1), []*Call{}
	known := 1 + rng.IntN(4)
	end := func() {
		i := rng.IntN(len(open))
		c := open[i]
		open = slices.Delete(open, i, i+1)
		clock++
		if c.isListing() || rng.IntN(5) < known {
			c.Ended, c.High = clock, now
		} else {
			c.Unknown = true
		}
	}
	for i := range 3 + rng.IntN(8) {
		clock++
		now += rng.Int64N(4)
		c := &Call{Client: i % 3, Began: clock, Ended: math.MaxInt64, Low: now, High: math.MaxInt64, In: does[rng.IntN(len(does))]}
		c.fromListing = c.In.Cmd == Head && &of[0] != &headMixes[0]
		if c.In.Cmd == command.Set || c.In.Cmd == command.Append {
			c.text = fmt.Sprintf("%d.", i+10) + strings.Repeat(".", rng.IntN(2))
			if len(does) == len(commandMixes[0]) {
				c.text = fmt.Sprint(i + 10)
			}
			if i > 0 && c.In.Cmd == command.Set && rng.IntN(3) == 0 {
				if t := h.Calls[rng.IntN(i)].text; t != "" {
					c.text, c.Repeats = t, true
				}
			}
			c.In.Value = []byte(c.text)
		}
		if c.In.Cmd == command.DelIfEQ && i > 0 {
			c.Match = h.Calls[rng.IntN(i)].text
		}
		state = execute(c, state)
		h.Calls, open = append(h.Calls, c), append(open, c)
		if len(open) > 2 || rng.IntN(2) == 0 {
			end()
		}
	}
	for len(open) > 0 {
		end()
	}
	if rng.IntN(2) == 0 {
		c := h.Calls[rng.IntN(len(h.Calls))]
		c.N, c.Value = int64(rng.IntN(3)), h.Calls[rng.IntN(len(h.Calls))].text
		if rng.IntN(2) == 0 && c.In.Cmd == command.Get {
			c.Code = command.Nil
		}
	}
	return h
}

// execute gives the call the reply of a register that runs it at its start, and returns the register's next
// state.
func execute(c *Call, s cell) cell {
	if s.low != 0 && s.low <= c.Low {
		s = cell{}
	}
	trial := *c
	trial.High = c.Low
	for _, code := range []step.ReplyCode{command.Int, command.Bulk, HeadCode, command.Nil, command.OK, command.Error} {
		trial.Code, trial.Value, trial.Text = code, "", ""
		if code == command.Error {
			trial.Text = command.ErrNotInteger
		}
		if code == command.Bulk {
			trial.Value = s.value
		}
		for n := range int64(200) {
			trial.N = n
			if ok, next := s.apply(&trial, 1000); ok {
				c.Code, c.Value, c.Text, c.N = code, trial.Value, trial.Text, n
				if next.low != 0 {
					next.high = next.low
				}
				return next
			}
		}
	}
	panic("no answer fits")
}

// TestPipelined checks that a client's earlier write cannot overwrite its later one.
func TestPipelined(t *testing.T) {
	set := func(value string, began int64) *Call {
		c := &Call{Began: began, Ended: 10, Code: command.OK}
		c.In.Cmd, c.In.Value = command.Set, []byte(value)
		return c
	}
	read := &Call{Began: 11, Ended: 12, Code: command.Bulk, Value: "a"}
	read.In.Cmd = command.Get
	h := History{Calls: []*Call{set("a", 1), set("b", 2), read}, MaxValue: 10}
	if h.CheckLinearizable(0, 0) == nil {
		t.Error("the earlier of two pipelined writes was taken for the last")
	}
	read.Value = "b"
	if err := h.CheckLinearizable(0, 0); err != nil {
		t.Error(err)
	}
}

// TestTooHard checks that a history that exceeds the search budget is a failure.
func TestTooHard(t *testing.T) {
	defer func(all []order) { orders = all }(orders)
	orders = orders[1:3]
	h := History{MaxValue: 1000}
	for i := range 40 {
		c := &Call{Client: i % MaxClients, Began: int64(i), Ended: math.MaxInt64, Unknown: true}
		c.In.Cmd, c.In.Value = command.Append, fmt.Append(nil, i, ";")
		h.Calls = append(h.Calls, c)
	}
	read := &Call{Began: 100, Ended: 101, Code: command.Bulk}
	read.In.Cmd = command.Get
	h.Calls = append(h.Calls, read)
	for _, c := range h.Calls {
		read.Value += string(c.In.Value)
	}
	read.Value += "0;"
	if err := h.CheckLinearizable(0, 0); !errors.Is(err, ErrTooHard) {
		t.Errorf("a value with one append twice: %v", err)
	}
	read.Value = "nobody wrote this"
	if err := h.CheckLinearizable(0, 0); err == nil || errors.Is(err, ErrTooHard) {
		t.Errorf("a value that nobody wrote: %v", err)
	}
}

// TestEarlyMistake checks two calls that took effect in the opposite order of their replies, which shows
// only hundreds of calls later.
func TestEarlyMistake(t *testing.T) {
	h := History{MaxValue: 10_000}
	add := func(client int, op *command.Command, value string, began, ended int64) *Call {
		c := &Call{Client: client, Began: began, Ended: ended, Code: command.OK}
		c.In.Cmd, c.In.Value = op, []byte(value)
		h.Calls = append(h.Calls, c)
		return c
	}
	finds := func(c *Call, value string) { // the previous value
		c.In.Flags, c.Code, c.Value = c.In.Flags|command.GetOld, command.Bulk, value
		if value == "" {
			c.Code = command.Nil
		}
	}
	flushes := func(c *Call) { c.In.Op, c.Key = step.OpFlush, AllKeys }
	add(3, command.Set, "a.", 1, 424)
	finds(add(3, command.Set, "b.", 2, 425), "")
	add(0, command.Set, "c.", 3, 428) // takes effect before the second flush, whose reply came earlier
	finds(add(3, command.Set, "d.", 4, 467), "")
	flushes(add(0, nil, "", 5, 6))
	for i := range 14 {
		c := add(1, command.Set, strings.Repeat("u", i+1), int64(6+i), math.MaxInt64)
		c.Unknown = true
	}
	for i := range 300 {
		add(3, command.Set, fmt.Sprintf("p%d.", i), int64(20+i), int64(500+i))
	}
	flushes(add(0, nil, "", 426, 427))
	add(2, command.Del, "", 430, 890).Code, h.Calls[len(h.Calls)-1].N = command.Int, 1
	finds(add(3, command.Set, "e.", 440, 891), "")
	finds(add(3, command.Set, "f.", 441, 892), "e.")
	c := add(3, command.Append, "g.", 442, 893) // appends to an unobserved value
	c.Code, c.N = command.Int, 6
	if err := h.CheckLinearizable(0, 0); err != nil {
		t.Error(err)
	}
	defer func(some, all []order) { limitedOrders, orders = some, all }(limitedOrders, orders)
	limitedOrders, orders = nil, slices.DeleteFunc(slices.Clone(orders), func(o order) bool { return o.shift > 0 })
	if err := h.CheckLinearizable(0, 0); !errors.Is(err, ErrTooHard) {
		t.Errorf("found in the first orders alone: %v", err)
	}
}

// TestExtendedExpiry checks a value that is reported to expire at 7, and is live at 7. Both replies are
// right, because a command in between extended its TTL.
func TestExtendedExpiry(t *testing.T) {
	h := History{MaxValue: 1000}
	add := func(client int, op *command.Command, code step.ReplyCode, n, began, ended, low, high int64) *Call {
		c := &Call{Client: client, Began: began, Ended: ended, Low: low, High: high, Code: code, N: n}
		c.In.Cmd = op
		h.Calls = append(h.Calls, c)
		return c
	}
	set := add(0, command.Set, command.OK, 0, 1, 3, 2, 4)
	set.In.Value, set.In.Flags, set.In.N = []byte("v."), command.PX, 5
	add(1, Head, command.Bulk, 7, 2, 8, 4, 7).Value = "v."
	more := add(2, command.PExpire, command.Int, 1, 4, 11, 4, 7)
	more.In.Flags, more.In.N = command.PX, 30
	add(0, command.Get, command.Bulk, 0, 5, 6, 7, 7).Value = "v."
	h.collectObserved(0)
	if got := linearize(h.callsOnKey(0, 0, unknownAll), h.MaxValue); got != linearizable {
		t.Errorf("verdict %d", got)
	}
}

// TestOtherExpiries checks that PEXPIREs with an unknown outcome are not interchangeable if their TTLs
// differ.
func TestOtherExpiries(t *testing.T) {
	h := History{MaxValue: 1000}
	add := func(client int, op *command.Command, n, began, ended, low, high int64) *Call {
		c := &Call{Client: client, Began: began, Ended: ended, Low: low, High: high, Code: command.OK}
		c.In = step.Input{Cmd: op, Args: command.Args{N: n}}
		h.Calls = append(h.Calls, c)
		return c
	}
	add(0, command.Set, 0, 1, 14, 4, 12).In.Value = []byte("v.")
	for i, n := range []int64{9, 9, 3} {
		c := add(1+i%2, command.PExpire, n, []int64{2, 3, 7}[i], math.MaxInt64, []int64{6, 8, 9}[i], math.MaxInt64)
		c.In.Flags, c.Unknown = command.PX, true
	}
	add(0, command.Get, 0, 11, 12, 12, 12).Code = command.Nil
	h.collectObserved(0)
	if got := linearize(h.callsOnKey(0, 0, unknownAll), h.MaxValue); got != linearizable {
		t.Errorf("verdict %d", got)
	}
}

// TestExpiredWhenWritten checks a value whose PXAT time passes while the command waits. It is never
// visible, even though a restart sets expiry time back before that time. If the time was still in the
// future at the reply, its absence is a violation.
func TestExpiredWhenWritten(t *testing.T) {
	for answered, want := range map[int64]verdict{150: linearizable, 130: notLinearizable} {
		set := &Call{Began: 1, Ended: 2, Low: 100, High: answered, Code: command.OK}
		set.In = step.Input{Cmd: command.Set, Args: command.Args{Value: []byte("v."), Flags: command.PXAT, N: 140}}
		get := &Call{Began: 3, Ended: 4, Low: 120, High: 120, Code: command.Nil}
		get.In.Cmd = command.Get
		h := History{MaxValue: 1000, Calls: []*Call{set, get}}
		h.collectObserved(0)
		if got := linearize(h.callsOnKey(0, 0, unknownAll), h.MaxValue); got != want {
			t.Errorf("answered at %d: verdict %d", answered, got)
		}
	}
}

// A SET with an unknown outcome may show only through the increments that follow it. The first search must
// include it, because a search with all such SETs may be too hard.
func TestIncrementedValueIsInTheFirstSearch(t *testing.T) {
	set := func(value string) *Call {
		return &Call{In: step.Input{Cmd: command.Set, Args: command.Args{Value: []byte(value)}}, Ended: math.MaxInt64, Unknown: true}
	}
	shown, hidden := set("7000"), set("8000")
	increment := &Call{In: step.Input{Cmd: command.IncrBy, Args: command.Args{N: 3}}, Began: 1, Ended: 2, Code: command.Int, N: 7003}
	h := History{Calls: []*Call{shown, hidden, increment}}
	h.collectObserved(0)
	if calls := h.callsOnKey(0, 0, unknownObserved); !slices.Equal(calls, []*Call{shown, increment}) {
		t.Errorf("the first search has the calls %v", calls)
	}
}
