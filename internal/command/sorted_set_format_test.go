package command

import (
	"bytes"
	"fmt"
	"math"
	"testing"

	"github.com/distributedstorage/ds/internal/kv/tree"
)

func TestScoreText(t *testing.T) {
	for text, want := range map[string]string{
		"0.1": "0.1", "-1.50": "-1.5", "+3": "3", "-0": "-0", "0e-999": "0", "0x10": "16", "0X1.8p1": "3", "-Infinity": "-inf", "4e18": "4000000000000000000",
		"1e19": "1e+19", "12345678901234567890": "12345678901234567000", "0.000001": "0.000001", "1e-7": "1e-7", "0.00012345": "1.2345e-4",
		"1766545927.123456": "1766545927.123456", "1766545927.1234567": "1.7665459271234567e+9", "3.14159265358979": "3.14159265358979", "5e-324": "5e-324",
		"": "", " 1": "", "1 ": "", "nan": "", "1e999": "", "1e-999": "", "1_0": "", "0x": "", "1\x00": "", "İnf": "",
	} {
		got := ""
		if score, ok := ParseScore([]byte(text)); ok {
			got = string(appendScore(nil, score))
		}
		if got != want {
			t.Errorf("%q is read as %q, want %q", text, got, want)
		}
	}
}

// The items are stored data, so this test must never change.
func TestSortedSetFormat(t *testing.T) {
	for score, want := range map[float64]string{
		math.Inf(-1): "000fffffffffffff6d", -1.5: "4007ffffffffffff6d", math.Copysign(0, -1): "80000000000000006d", 2: "c0000000000000006d",
	} {
		key := scoredKey(score, []byte("m"))
		other := counterpart(byScore, tree.Item{Key: key})
		if fmt.Sprintf("%x", key) != want || !bytes.Equal(other.Key, hashedKey([]byte("m"))) || decodeScore(other.Value) != score {
			t.Errorf("%v has the items %x and %x", score, key, other)
		}
	}
}
