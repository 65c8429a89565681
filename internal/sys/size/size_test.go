package size

import "testing"

func TestParse(t *testing.T) {
	for text, want := range map[string]int64{
		"0": 0, "100": 100, "100b": 100, "3B": 3, "1k": 1000, "1kb": 1024, "1KiB": 1024, "512m": 512e6, "512M": 512e6, "512mb": 512 << 20,
		"4MiB": 4 << 20, "1g": 1e9, "1G": 1e9, "1gb": 1 << 30, "1GB": 1 << 30, "1Gb": 1 << 30, "1gib": 1 << 30, "8589934591gb": 8589934591 << 30,
	} {
		if n, ok := Parse(text); n != want || !ok {
			t.Errorf("%q is %d, %v", text, n, ok)
		}
	}
	for _, text := range []string{"", "gb", "-1", "+1", "1.5gb", "1 gb", "1gbb", "1bk", "1ib", "1tb", "1g1", "0x10", "8589934592gb", "9223372036854775808"} {
		if n, ok := Parse(text); ok {
			t.Errorf("%q is %d", text, n)
		}
	}
}

func TestFormat(t *testing.T) {
	for n, want := range map[int64]string{0: "0B", 1: "1B", 1000: "1000B", 1024: "1KiB", 3 << 20: "3MiB", 1 << 30: "1GiB", 1<<30 + 1: "1073741825B", 1 << 50: "1048576GiB"} {
		if got := Format(n); got != want {
			t.Errorf("%d is %q, want %q", n, got, want)
		}
		if back, ok := Parse(want); back != n || !ok {
			t.Errorf("%q is %d, %v", want, back, ok)
		}
	}
}
