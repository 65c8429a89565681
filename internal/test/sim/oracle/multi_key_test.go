package oracle

import (
	"math"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
)

// newMultiKeyCall returns a transaction of the commands, with its reply in the form of FormatReply.
func newMultiKeyCall(began, ended int64, answer string, lines ...string) *MultiKeyCall {
	c := &MultiKeyCall{Text: strings.Join(lines, "; "), Began: began, Ended: ended, Answer: answer, Unknown: ended == math.MaxInt64}
	c.In.Op = step.OpExec
	for _, line := range lines {
		var argv [][]byte
		for word := range strings.FieldsSeq(line) {
			argv = append(argv, []byte(word))
		}
		for _, do := range command.Table {
			if do.Name == string(argv[0]) {
				var a command.Args
				do.ParseArgs(argv, &a, 1)
				p := step.NewStatement(do, argv, &a, kv.DB(0))
				c.In.Statements = append(c.In.Statements, p)
			}
		}
	}
	return c
}

func TestMultiKeyHistories(t *testing.T) {
	const never = math.MaxInt64
	both := func(began, ended int64, value string) *MultiKeyCall {
		return newMultiKeyCall(began, ended, "[OK ]", "mset a "+value+" b "+value)
	}
	finds := func(began, ended int64, a, b string) *MultiKeyCall {
		return newMultiKeyCall(began, ended, "[[2:\""+a+"\" 2:\""+b+"\" ] ]", "mget a b")
	}
	for name, c := range map[string]struct {
		fits  bool
		calls []*MultiKeyCall
	}{
		"one after the other":           {true, []*MultiKeyCall{both(1, 2, "x"), both(3, 4, "y"), finds(5, 6, "y", "y")}},
		"an acknowledged write is gone": {false, []*MultiKeyCall{both(1, 2, "x"), both(3, 4, "y"), finds(5, 6, "x", "x")}},
		"at the same time":              {true, []*MultiKeyCall{both(1, 4, "x"), both(2, 3, "y"), finds(5, 6, "x", "x")}},
		"half of it":                    {false, []*MultiKeyCall{both(1, 2, "x"), both(3, 6, "y"), finds(4, 5, "x", "y")}},
		"half of what may have been":    {false, []*MultiKeyCall{both(1, 2, "x"), both(3, never, "y"), finds(4, 5, "y", "x")}},
		"what may have been, late":      {true, []*MultiKeyCall{both(1, 2, "x"), both(3, never, "y"), finds(4, 5, "x", "x"), finds(6, 7, "y", "y")}},
		"and is taken back":             {false, []*MultiKeyCall{both(1, 2, "x"), both(3, never, "y"), finds(4, 5, "y", "y"), finds(6, 7, "x", "x")}},
		"it happened twice": {false, []*MultiKeyCall{
			both(1, 2, "1"), newMultiKeyCall(3, never, "", "incr a"), newMultiKeyCall(4, 5, "[3 ]", "incr a"), newMultiKeyCall(6, 7, "[5 ]", "incr a"),
		}},
		"a time that goes by": {true, []*MultiKeyCall{
			both(1, 2, "x"), newMultiKeyCall(3, 4, "[1 30000000000000 ]", "expire a 30000000000", "pttl a"), newMultiKeyCall(5, 6, "[30000000000 ]", "ttl a"),
		}},
	} {
		h := MultiKeyHistory{Calls: c.calls, MaxValue: 100}
		if err := h.CheckLinearizable(); (err == nil) != c.fits {
			t.Errorf("%s: %v", name, err)
		}
	}
}
