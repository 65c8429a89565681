package placement

import (
	"testing"

	"github.com/distributedstorage/ds/internal/kv"
)

func TestCopiesFollowHome(t *testing.T) {
	g := New(3, 1, 16)
	for p := range kv.Partition(kv.Partitions) {
		home := g.Home(p)
		if g.Server(p, 0) != home || g.Server(p, 1) != (home+1)%3 {
			t.Fatalf("partition %d: home %d, copies on %d and %d", p, home, g.Server(p, 0), g.Server(p, 1))
		}
		for s := range Server(3) {
			want := -1
			switch s {
			case home:
				want = 0
			case (home + 1) % 3:
				want = 1
			}
			if got := g.Copy(p, s); got != want {
				t.Fatalf("partition %d: server %d has copy %d, want %d", p, s, got, want)
			}
		}
	}
}

func TestValidateReportsAllErrors(t *testing.T) {
	if errs := New(3, 1, 16).Validate(); len(errs) != 0 {
		t.Errorf("valid geometry: %v", errs)
	}
	if errs := New(65, 7, 0).Validate(); len(errs) != 3 {
		t.Errorf("want three errors: %v", errs)
	}
	if errs := New(2, 2, 1).Validate(); len(errs) != 1 {
		t.Errorf("more replicas than servers: %v", errs)
	}
}
func TestPlacesFollowTheFormula(t *testing.T) {
	for _, g := range []Geometry{New(1, 0, 1), New(3, 1, 1), New(5, 4, 1), New(64, 2, 1)} {
		places := NewPlaces(g)
		for s := range Server(g.Servers) {
			held := map[kv.Partition]int{}
			for p, i := range places.PartitionsOf(s) {
				held[p] = i
				if places.Server(p, i) != s {
					t.Fatalf("%v: copy %d of partition %d is on %d, not on %d", g, i, p, places.Server(p, i), s)
				}
			}
			for p := range kv.Partition(kv.Partitions) {
				if i, ok := held[p]; g.Copy(p, s) != places.Copy(p, s) || ok != (g.Copy(p, s) >= 0) || ok && i != g.Copy(p, s) {
					t.Fatalf("%v: partition %d on server %d: copy %d, want %d", g, p, s, places.Copy(p, s), g.Copy(p, s))
				}
			}
		}
	}
}
