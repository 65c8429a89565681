package delta_test

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/distributedstorage/ds/internal/kv/delta"
	"github.com/distributedstorage/ds/internal/test/draw"
	"github.com/distributedstorage/ds/internal/test/require"
)

// drawValue returns n bytes from an alphabet of the given size. A small one causes false matches.
func drawValue(random *rand.Rand, n, alphabet int) []byte {
	value := make([]byte, n)
	for i := range value {
		value[i] = byte(random.IntN(alphabet))
	}
	return value
}

// Volumes contain these bytes, so their meaning must never change.
func TestEncoding(t *testing.T) {
	base := drawValue(rand.New(rand.NewPCG(1, 1)), 1000, 'a')
	for want, value := range map[string][]byte{
		"":                       base,
		"e807c90100047879850e02": slices.Concat(base[:100], []byte("xy"), base[102:]),
		"e807047879d10f00":       slices.Concat([]byte("xy"), base),
		"e807d10f00047879":       slices.Concat(base, []byte("xy")),
		"e807c90100f50d0a":       slices.Concat(base[:100], base[110:]),
		"e807e90700":             base[:500],
	} {
		d, ok := delta.Make(nil, base, value)
		if got := fmt.Sprintf("%x", d); !ok || got != want || !bytes.Equal(delta.Apply(nil, base, d), value) {
			t.Errorf("%s (%v), want %s", got, ok, want)
		}
	}
}

func TestLimit(t *testing.T) {
	for length, want := range map[int]int{0: 0, delta.MinValue: 128, 16 << 10: 2048, delta.MaxValue: delta.MaxBytes} {
		require.Equal(t, delta.Limit(length), want)
	}
	random := rand.New(rand.NewPCG(1, 2))
	base := drawValue(random, 2000, 256)
	for n := range 400 {
		value := slices.Concat(base, drawValue(random, n, 256))
		d, ok := delta.Make(nil, base, value)
		if limit := delta.Limit(len(value)); ok && len(d) > limit || !ok && n+7 <= limit {
			t.Fatalf("%d new bytes: a delta of %d (%v), with a limit of %d", n, len(d), ok, limit)
		}
	}
}

// A replaced field gets a delta whenever that is within the limit.
func TestReplacementsUpToTheLimit(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 5))
	for _, length := range []int{delta.MinValue, 3300, 7800, 20_000} {
		base := drawValue(random, length, 256)
		for n := 1; n+16 <= delta.Limit(length); n += 7 {
			value := slices.Concat(base[:100], drawValue(random, n, 256), base[100+n:])
			if d, ok := delta.Make(nil, base, value); !ok || !yields(d, base, value) {
				t.Fatalf("%d of %d bytes replaced: a delta of %d (%v)", n, length, len(d), ok)
			}
		}
	}
}

// Each delta of a history yields its value, and so does their composition from the first value.
func TestHistories(t *testing.T) {
	made, refused := 0, 0
	for seed := range require.Seeds(t, uint64(300)) {
		random := rand.New(rand.NewPCG(seed, 3))
		alphabet := []int{1, 2, 256}[seed%3]
		base := drawValue(random, []int{0, 30, 200, 1024, 4096, 9000}[random.IntN(6)], alphabet)
		held, composed := base, []byte(nil)
		for step := range 20 {
			value := draw.Edit(random, held)
			d, ok := delta.Make([]byte("dst"), held, value)
			require.Equal(t, string(d[:3]), "dst")
			d = d[3:]
			if alphabet == 256 && len(held) >= 4096 {
				made++
				if !ok || len(d) > 200 {
					refused++
				}
			}
			if !ok {
				continue
			}
			composed = delta.Compose([]byte("dst"), composed, d)[3:]
			isShort := len(d) <= delta.Limit(len(value)) && (len(d) == 0) == bytes.Equal(held, value)
			if !isShort || !yields(d, held, value) || !yields(composed, base, value) {
				t.Fatalf("seed %d, step %d: delta %x, composed %x", seed, step, d, composed)
			}
			held = value
		}
	}
	if refused > made/100 {
		t.Errorf("%d of %d small changes have no short delta", refused, made)
	}
}

func yields(d, base, value []byte) bool {
	return string(delta.Apply([]byte("dst"), base, d)) == "dst"+string(value) && delta.BaseLength(d, len(value)) == len(base)
}

// checkMalformed checks that arbitrary deltas cause no panic, and no result that is much longer than the input.
func checkMalformed(t *testing.T, base, first, second []byte) {
	value, composed := delta.Apply(nil, base, first), delta.Compose(nil, first, second)
	length := delta.BaseLength(first, 0)
	isBounded := len(value) <= len(base)+len(first) && len(composed) <= 8*(len(first)+len(second))
	if !isBounded || length < 0 || length > 2*delta.MaxValue || delta.FindCopied(first) > length {
		t.Fatalf("%x and %x: a base of %d bytes, a value of %d, composed %x", first, second, length, len(value), composed)
	}
}

func TestMalformedDeltas(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 4))
	drawNumbers := func() (d []byte) {
		for range random.IntN(12) {
			d = binary.AppendUvarint(d, random.Uint64()>>[...]int{0, 42, 56, 60}[random.IntN(4)])
		}
		return d[:len(d)-random.IntN(min(len(d), 2)+1)]
	}
	base := drawValue(random, 200, 256)
	for range require.Seeds(t, 20_000) {
		checkMalformed(t, base[:random.IntN(len(base))], drawNumbers(), drawNumbers())
	}
}

// FuzzDelta uses its input as deltas, and as an insertion into the base.
func FuzzDelta(f *testing.F) {
	f.Add(bytes.Repeat([]byte("0123456789"), 30), []byte("\xac\x02\x15\x00\x04xy\x29\x03"), []byte("\x20\x09\x08"))
	f.Add([]byte{}, bytes.Repeat([]byte{0xff}, 12), []byte{0x80})
	f.Fuzz(func(t *testing.T, base, first, second []byte) {
		checkMalformed(t, base, first, second)
		value := slices.Insert(slices.Clone(base), min(len(second), len(base)), first...)
		if d, ok := delta.Make(nil, base, value); ok && !yields(d, base, value) {
			t.Fatalf("delta %x", d)
		}
	})
}
