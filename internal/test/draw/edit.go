package draw

import (
	"math/rand/v2"
	"slices"
)

// Edit returns a copy of value in which up to three short ranges are replaced, inserted or deleted, often at its ends.
func Edit(random *rand.Rand, value []byte) []byte {
	value = slices.Clone(value)
	for range random.IntN(4) {
		at := [...]int{0, len(value), random.IntN(len(value) + 1), random.IntN(len(value) + 1)}[random.IntN(4)]
		fresh := make([]byte, random.IntN(2)*random.IntN(20))
		for i := range fresh {
			fresh[i] = byte(random.Uint32())
		}
		removed := [...]int{0, len(fresh), random.IntN(20)}[random.IntN(3)]
		value = slices.Replace(value, at, min(at+removed, len(value)), fresh...)
	}
	return value
}
