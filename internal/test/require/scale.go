package require

import (
	"math"
	"os"
	"strconv"
	"testing"
)

// scaleVariable names the environment variable that multiplies the number of cases of every generated test.
const scaleVariable = "TEST_SCALE"

// Seeds returns the number of cases that a generated test runs: n times TEST_SCALE, which defaults to 1, rounded up.
func Seeds[N int | int64 | uint64](t testing.TB, n N) N {
	t.Helper()
	return N(math.Ceil(float64(n) * readScale(t)))
}

// IsFullScale reports whether Seeds returns at least n. Only then may a test demand that its cases reach rare states.
func IsFullScale(t testing.TB) bool {
	t.Helper()
	return readScale(t) >= 1
}

func readScale(t testing.TB) float64 {
	t.Helper()
	text := os.Getenv(scaleVariable)
	if text == "" {
		return 1
	}
	scale, err := strconv.ParseFloat(text, 64)
	isPositive := err == nil && scale > 0 && !math.IsInf(scale, 0)
	if !isPositive {
		t.Fatalf("%s is %q, but must be a positive number, such as 0.2 or 20", scaleVariable, text)
	}
	return scale
}

// SkipInQuickRun skips the test if TEST_TOOLS is off, as in make test. Slow tests call it, such as those that start a
// program or wait for a real election. The reason completes the sentence "the test ...".
func SkipInQuickRun(t testing.TB, reason string) {
	t.Helper()
	if os.Getenv("TEST_TOOLS") == "off" {
		t.Skipf("skipped: the test %s, so make test ALL=1 runs it", reason)
	}
}

// IsFullRun reports whether TEST_FULL is set, as in .ci/full. Otherwise a test that loops over layouts runs one of them.
func IsFullRun() bool { return os.Getenv("TEST_FULL") != "" }
