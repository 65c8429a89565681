package draw

import "math/rand/v2"

// Burst returns the number of steps that a model takes without a sync, a poll or a read: 1, 2, a few, or more than
// capacity, each equally often. The capacity is the number of steps that fills the largest pool or buffer under test.
func Burst(random *rand.Rand, capacity int) int {
	switch random.IntN(4) {
	case 0:
		return 1
	case 1:
		return 2
	case 2:
		return 3 + random.IntN(6)
	default:
		return capacity + 1 + random.IntN(capacity+1)
	}
}

// AfterBursts returns a function that a model calls after each step. That function calls catchUp, such as a sync, at
// the end of each Burst.
func AfterBursts(random *rand.Rand, capacity int, catchUp func()) (countStep func()) {
	left := Burst(random, capacity)
	return func() {
		left--
		if left == 0 {
			left = Burst(random, capacity)
			catchUp()
		}
	}
}
