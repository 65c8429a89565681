package valuelog

import (
	"testing"
	"time"
)

func TestComparedBlocksExpire(t *testing.T) {
	var c comparedBlocks
	now := time.Unix(1000, 0)
	after := func(d time.Duration) bool {
		now = now.Add(d)
		return c.has(7, blockBytes+100, 10, now)
	}
	after(0)
	c.add(7, blockBytes-5, 10) // blocks 0 and 1
	if !after(0) || c.has(8, 0, 10, now) || c.has(7, 2*blockBytes-5, 10, now) {
		t.Error("other blocks count than those that were compared")
	}
	if after(2 * comparedMaxIdle) {
		t.Error("a comparison counts after a pause")
	}
	c.add(7, blockBytes, 10)
	for age := comparedMaxIdle; age <= 2*comparedMaxAge; age += comparedMaxIdle {
		if got := after(comparedMaxIdle); got != (age <= comparedMaxAge) {
			t.Fatalf("a comparison of age %v counts: %v", age, got)
		}
	}
}
