package storetest

import (
	"fmt"
	"reflect"
	"testing"

	"github.com/distributedstorage/ds/internal/test/require"
)

// RunDifferential applies the same seeded operations to two implementations, and requires identical
// results.
func RunDifferential(t *testing.T, fresh, reference func(t testing.TB) Volume) {
	for seed := range require.Seeds(t, uint64(4)) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) { runDifferential(t, seed, fresh(t), reference(t)) })
	}
}

func runDifferential(t *testing.T, seed uint64, v, u Volume) {
	a, b := &fixture{T: t, Store: v.Open(t), volume: v}, &fixture{T: t, Store: u.Open(t), volume: u}
	w := newWorkload(seed)
	for i := range 1000 {
		next := w.step()
		if w.IntN(3) == 0 {
			next = w.readStep()
		}
		if x, y := next.do(t, a.Store), next.do(t, b.Store); x != y {
			t.Fatalf("step %d, %s:\n%s\n%s", i, next.name, x, y)
		}
		if w.IntN(100) == 0 {
			a.reopen()
			b.reopen()
		}
		if w.IntN(50) == 0 {
			mustMatch(t, i, a, b)
		}
	}
	mustMatch(t, 1000, a, b)
	a.close()
	b.close()
}

func mustMatch(t *testing.T, step int, a, b *fixture) {
	t.Helper()
	x, y := Check(t, a.Store), Check(t, b.Store)
	x.Identity.Store = y.Identity.Store
	if !reflect.DeepEqual(x, y) {
		t.Fatalf("after step %d: %d records and %d, or they differ", step, len(x.Records), len(y.Records))
	}
}
