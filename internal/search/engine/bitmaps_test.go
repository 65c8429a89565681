package engine

import (
	"fmt"
	"testing"
)

// A bitmap has a container for each 65,536 rows, which is an array, a bitset or a list of runs. The model's indexes
// have only one array. The queries are repeated, so that one that modifies the index's bitmaps fails the next.
func TestQueriesAcrossContainers(t *testing.T) {
	const containerRows, rows, now = 1 << 16, 2<<16 + 5000, 10
	isEven := func(i int) bool { return i%2 == 0 }
	isRare := func(i int) bool { return i%100 == 1 }
	isLate := func(i int) bool { return i >= containerRows }
	expires := func(i int) bool { return i >= 2*containerRows && i%7 == 0 }
	isRemoved := func(i int) bool { return i < containerRows && i%1000 == 1 }
	x := newIndex("SCHEMA t TAG n NUMERIC")
	for i := range rows {
		d := hashOf(1, "t", fmt.Sprintf("even%t,rare%t,late%t", isEven(i), isRare(i), isLate(i)), "n", fmt.Sprint(i))
		if expires(i) {
			d.Head.Expiry = now
		}
		x.Put(fmt.Sprint(i), d)
	}
	for i := range rows {
		if isRemoved(i) {
			x.Remove(fmt.Sprint(i))
		}
	}
	queries := []struct {
		text    string
		matches func(i int) bool
	}{
		{"@t:{raretrue} | (*)", func(int) bool { return true }},
		{"@t:{latetrue | raretrue | eventrue}", func(i int) bool { return isLate(i) || isRare(i) || isEven(i) }},
		{"@t:{raretrue} | @t:{latefalse}", func(i int) bool { return isRare(i) || !isLate(i) }},
		{"@t:{latetrue} -@t:{raretrue}", func(i int) bool { return isLate(i) && !isRare(i) }},
		{"-@t:{latefalse} @t:{evenfalse}", func(i int) bool { return isLate(i) && !isEven(i) }},
		{"@n:[60000 (135000] @t:{even*}", func(i int) bool { return 60000 <= i && i < 135000 }},
	}
	for _, at := range []int64{0, now, 0} {
		for _, q := range queries {
			want := 0
			for i := range rows {
				isLive := !isRemoved(i) && (at < now || !expires(i))
				if isLive && q.matches(i) {
					want++
				}
			}
			if got := must(search(x, at, q.text, "DIALECT", "2", "LIMIT", "0", "0")).Total; got != want {
				t.Errorf("%s at %d: got %d hits, want %d", q.text, at, got, want)
			}
		}
	}
}
