package dump

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"runtime"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/test/require"
)

// TestDialects checks that the string key behind each vendor's additions is found, and that they are counted.
func TestDialects(t *testing.T) {
	zeros := func(n int) string { return strings.Repeat("\x00", n) }
	for _, c := range []struct{ name, start, skipped string }{
		{"Valkey 9 slot import", "VALKEY080\xf3\x03job\x01\x05\x09", "{map[] 0 0 {0 []} []}"},
		{"Redis 7.0 RC function", "REDIS0010\xf6\x01n\x03LUA\x01\x01d\x01c", "{map[] 0 0 {0 []} []}"},
		{"Redis 8.6 key metadata", "REDIS0013\xf3\x01spec\x05\x02ab\x00", "{map[] 0 1 {0 []} []}"},
		{"Redis Enterprise", "REDIS0012\x79\x07\x6b\x40\x64", "{map[] 0 0 {0 []} []}"},
	} {
		r, err := Open(strings.NewReader(c.start + "\x00\x01k\x01v\xff" + zeros(8)))
		if err != nil {
			t.Fatalf("%s: %v", c.name, err)
		}
		if first, err := r.Next(); err != nil || formatRecord(first) != `0 "k" "v" 0` {
			t.Errorf("%s: %v, %v", c.name, first, err)
		}
		if _, err := r.Next(); err != io.EOF || fmt.Sprint(r.Skipped()) != c.skipped {
			t.Errorf("%s: skipped %v, %v", c.name, r.Skipped(), err)
		}
	}
}

func appendLength(b []byte, n uint64) []byte {
	if n < 64 {
		return append(b, byte(n))
	}
	return binary.BigEndian.AppendUint32(append(b, 0x80), uint32(n))
}

func appendString(b []byte, text string) []byte {
	return append(appendLength(b, uint64(len(text))), text...)
}

// lzfDump returns a dump without a checksum whose only value is compressed.
func lzfDump(packed []byte, size int) []byte {
	file := appendLength(appendLength([]byte("REDIS0003\x00\x01k\xc3"), uint64(len(packed))), uint64(size))
	return append(append(file, packed...), 0xff)
}

// TestLZF decompresses random runs, whose references cross the batches of the stream.
func TestLZF(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 0))
	var packed, want []byte
	for len(want) < 5*64<<10 {
		if len(want) == 0 || rng.IntN(2) == 0 {
			n := rng.IntN(32)
			packed = append(packed, byte(n))
			for range n + 1 {
				c := byte(rng.Uint32())
				packed, want = append(packed, c), append(want, c)
			}
			continue
		}
		length, back := 1+rng.IntN(262), min(len(want), []int{1, 8 << 10, 1 + rng.IntN(8<<10)}[rng.IntN(3)])
		packed = append(packed, byte(min(length, 7)<<5|(back-1)>>8))
		if length >= 7 {
			packed = append(packed, byte(length-7))
		}
		packed = append(packed, byte(back-1))
		for range length + 2 {
			want = append(want, want[len(want)-back])
		}
	}
	if got, err := readAll(lzfDump(packed, len(want))); err != io.EOF || got[0] != fmt.Sprintf(`0 "k" %q 0`, want) {
		t.Errorf("the value differs: %v", err)
	}
	for _, size := range []int{0, len(want) - 1, len(want) + 1} {
		if _, err := readAll(lzfDump(packed, size)); !strings.Contains(err.Error(), "a compressed string is corrupt") {
			t.Errorf("%d bytes announced for %d: %v", size, len(want), err)
		}
	}
}

// TestMemoryOfALargeValue bounds all allocations, and with them the peak.
func TestMemoryOfALargeValue(t *testing.T) {
	const runs = 60_000
	const size = 1 + 264*runs
	compressed := lzfDump(append([]byte{0, 0}, bytes.Repeat([]byte{0xe0, 0xff, 0}, runs)...), size)
	for _, c := range []struct {
		name  string
		file  []byte
		to    Writer
		limit uint64
	}{
		{"RDB to commands", compressed, NewCommands(io.Discard), size / 10},
		{"JSON to commands", []byte(`{"key":"k","value":"` + strings.Repeat("v", size) + `"}`), NewCommands(io.Discard), size * 5 / 4},
		{"RDB to JSON", compressed, NewJSON(io.Discard), size * 5 / 4},
	} {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		from, err := Open(bytes.NewReader(c.file))
		require.NoError(t, err)
		r, err := from.Next()
		if err == nil {
			err = c.to.Write(r)
		}
		runtime.ReadMemStats(&after)
		if used := after.TotalAlloc - before.TotalAlloc; err != nil || used > c.limit {
			t.Errorf("%s: %d bytes allocated for a value of %d: %v", c.name, used, size, err)
		}
	}
}

// TestJSONAgreesWithTheStandardLibrary has each side read what the other one writes.
func TestJSONAgreesWithTheStandardLibrary(t *testing.T) {
	rng := rand.New(rand.NewPCG(2, 0))
	alphabet := []rune("a \"\\/\x00\b\f\n\r\t\x1f\x7f<&ä€\u2028\ufeff\ufffd😀")
	for _, length := range []int{0, 1, 10, 1000, 3 * chunkBytes} {
		text := make([]rune, length)
		for i := range text {
			text[i] = alphabet[rng.IntN(len(alphabet))]
		}
		p := pair{key: "k", value: string(text)}
		theirs, _ := json.Marshal(map[string]string{"key": p.key, "value": p.value})
		if got, err := readAll(theirs); err != io.EOF || got[0] != formatRecord(p.record()) {
			t.Errorf("%d characters are read wrongly: %v", length, err)
		}
		var ours struct{ Value string }
		if err := json.Unmarshal(write(t, "", NewJSON, p), &ours); err != nil || ours.Value != p.value {
			t.Errorf("%d characters are written wrongly: %v", length, err)
		}
	}
}
