package migrate

import (
	"math"
	"testing"
)

// TestFarExpiryIsCappedOnBothSides: a restore keeps an expiry above the cap that applies to the source's.
func TestFarExpiryIsCappedOnBothSides(t *testing.T) {
	digest := reply{}
	if got := parseFingerprint(digest, reply{n: math.MaxInt64}); !got.present || got.expiry != maxExpiry {
		t.Errorf("%+v", got)
	}
}
