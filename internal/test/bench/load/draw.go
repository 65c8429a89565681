//go:build linux

package load

import "math/rand/v2"

// draws is how many keys are drawn beforehand. After them they come again.
const draws = 1 << 20

// drawn is keys to take in turn, if not all are drawn alike. Zipf's law takes too long while the work is
// under way.
func (w *Work) drawn() []int {
	if w.Skew == 0 {
		return w.Only
	}
	const spread = 2654435761 // a prime: neighbours in rank were not written one after the other
	zipf := rand.NewZipf(rand.New(rand.NewPCG(rand.Uint64(), 1)), w.Skew, 1, uint64(w.Keys-1))
	keys := make([]int, draws)
	for i := range keys {
		keys[i] = int(zipf.Uint64() * spread % uint64(w.Keys))
	}
	return keys
}

// draw gives the key of the n-th command.
func (r *run) draw(n int) int {
	if r.drawn == nil {
		return rand.IntN(r.Keys)
	}
	return r.drawn[n%len(r.drawn)]
}
