package journaldisk

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"testing"

	"go.uber.org/goleak"

	"github.com/distributedstorage/ds/internal/kv/placement"
	"github.com/distributedstorage/ds/internal/test/require"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// incarnation generates the random steps of one run of a router.
type incarnation struct {
	rng *rand.Rand
	seq uint64
}

func (l *incarnation) steps(n int) (steps []Step) {
	for range n {
		s := Step{}
		for range 1 + l.rng.IntN(4) {
			op := Op{Key: fmt.Sprint("k", l.rng.IntN(9))}
			switch l.rng.IntN(6) {
			case 0:
				op.Delete = true
			case 1:
				op.Delete, op.End = true, "k6"
			default:
				op.Value = bytes.Repeat([]byte{byte('a' + l.rng.IntN(26))}, 1+l.rng.IntN(900))
				op.Large = l.rng.IntN(5) == 0
			}
			l.seq++
			s.Ops = append(s.Ops, op)
		}
		s.Seq = l.seq
		for range l.rng.IntN(3) {
			s.Reads = append(s.Reads, Read{Token: l.rng.Uint64() >> 1, Key: fmt.Sprint("k", l.rng.IntN(9))})
		}
		steps = append(steps, s)
	}
	return steps
}

// openAndCheck opens a volume, and checks that Load returns the same rows as Keys and Row.
func openAndCheck(t *testing.T, v Volume) {
	t.Helper()
	if _, err := v.Open(); err != nil {
		t.Fatal(err)
	}
	var keys []string
	err := v.Load(func(key, value []byte) error {
		keys = append(keys, string(key))
		if want, _ := v.Row(string(key)); !bytes.Equal(value, want) {
			return fmt.Errorf("row %s is %q, not %q", key, value, want)
		}
		return nil
	})
	if got := fmt.Sprint(v.Keys()); err != nil || got != fmt.Sprint(keys) {
		t.Fatalf("rows %v, the volume says %s (%v)", keys, got, err)
	}
}

// runRandomFaults puts a volume through all kinds of stops and faults, and returns its rows after each
// incarnation. The comparison with the model checks that they are correct.
func runRandomFaults(t *testing.T, seed uint64, d *Durables) (held string) {
	t.Helper()
	rng := rand.New(rand.NewPCG(seed, 0))
	v := d.New()
	defer d.Close()
	for range 40 {
		openAndCheck(t, v)
		l := &incarnation{rng: rng}
		for range rng.IntN(4) {
			v.Commit(l.steps(1 + rng.IntN(4)))
		}
		switch steps := l.steps(rng.IntN(6)); rng.IntN(6) {
		case 0:
			v.Stop(steps)
		case 1:
			old := v
			v = v.Snapshot()
			old.CutPower(steps, 0)
		case 2:
			v.CutPower(steps, rng.IntN(5))
		case 3:
			v.Fail(steps)
			v.CutPower(nil, 0)
		default: // it is reopened in the next round
			v.Fail(steps)
		}
		for _, k := range v.Keys() {
			value, _ := v.Row(k)
			held += fmt.Sprintf("%s=%d%.1s ", k, len(value), value)
		}
		held += "\n"
	}
	return held
}

// TestRandomFaults checks that a volume matches the model after any fault, and that runs are deterministic.
func TestRandomFaults(t *testing.T) {
	d := &Durables{Geometry: placement.New(3, 1, 16)}
	for seed := range require.Seeds(t, uint64(20)) {
		d.NextFailure = uint32(seed)
		held := runRandomFaults(t, seed, d)
		again := &Durables{Geometry: d.Geometry, NextFailure: uint32(seed)}
		if got := runRandomFaults(t, seed, again); got != held {
			t.Fatalf("seed %d: a volume held\n%s\nand then\n%s", seed, held, got)
		}
	}
	if require.IsFullScale(t) && (min(d.Cut, d.Torn, d.Reopened, d.Cached, d.Full) < 10 || d.Spent < 2) {
		t.Errorf("too few rare events were covered: %+v", d)
	}
}

// TestModelCheckDetectsLostRow checks that the comparison with the model notices a row that the journal
// lacks.
func TestModelCheckDetectsLostRow(t *testing.T) {
	d := &Durables{Geometry: placement.New(3, 1, 16)}
	defer d.Close()
	v := d.New().(*durable)
	openAndCheck(t, v)
	v.Commit((&incarnation{rng: rand.New(rand.NewPCG(1, 1))}).steps(5))
	v.model.rows["k"] = []byte("more")
	defer func() {
		if recover() == nil {
			t.Error("the missing row was not detected")
		}
	}()
	v.Stop(nil)
	openAndCheck(t, v)
}
