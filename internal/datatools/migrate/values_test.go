package migrate

import (
	"math"
	"testing"

	"github.com/distributedstorage/ds/internal/datatools/respclient"
)

// TestFarExpiryIsCappedOnBothSides: a restore keeps an expiry above the cap that applies to the source's.
func TestFarExpiryIsCappedOnBothSides(t *testing.T) {
	digest := respclient.Reply{}
	if got := parseFingerprint(digest, respclient.Reply{N: math.MaxInt64}); !got.present || got.expiry != maxExpiry {
		t.Errorf("%+v", got)
	}
}
