package engine

import "github.com/viterin/vek/vek32"

var hasAVX2 = vek32.Info().Acceleration

// multiplyCodes returns the same as multiplyPortably. There must be a scale.
func multiplyCodes(target []int16, codes, scales []byte) int64 {
	if !hasAVX2 {
		return multiplyPortably(target, codes, scales)
	}
	last := len(scales)*blockElements - 1
	_, _ = target[last], codes[last] // the assembly checks no bounds
	return multiplyWithAVX2(&target[0], &codes[0], &scales[0], len(scales))
}

//go:noescape
func multiplyWithAVX2(target *int16, codes, scales *byte, blocks int) int64
