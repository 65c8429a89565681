package require

import "testing"

func TestSeedsFollowTheScale(t *testing.T) {
	for _, c := range []struct {
		scale   string
		n, want int
		isFull  bool
	}{
		{"", 300, 300, true},
		{"1", 300, 300, true},
		{"20", 3, 60, true},
		{"0.2", 300, 60, false},
		{"0.2", 6, 2, false},
		{"0.05", 1, 1, false},
	} {
		t.Setenv(scaleVariable, c.scale)
		Equal(t, Seeds(t, c.n), c.want)
		Equal(t, IsFullScale(t), c.isFull)
	}
}

// failureRecorder records a call of Fatalf, and lets the test continue.
type failureRecorder struct {
	testing.TB
	hasFailed bool
}

func (r *failureRecorder) Fatalf(string, ...any) { r.hasFailed = true }

// A mistyped scale must not make the generated tests pass without a case.
func TestInvalidScaleFails(t *testing.T) {
	for _, scale := range []string{"0", "-1", "0,2", "full", "NaN", "Inf"} {
		t.Setenv(scaleVariable, scale)
		recorder := &failureRecorder{TB: t}
		Seeds(recorder, 10)
		if !recorder.hasFailed {
			t.Errorf("the scale %q was accepted", scale)
		}
	}
}

func TestIsFullRun(t *testing.T) {
	for value, want := range map[string]bool{"": false, "1": true} {
		t.Setenv("TEST_FULL", value)
		Equal(t, IsFullRun(), want)
	}
}
