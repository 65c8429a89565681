//go:build !amd64

package engine

func multiplyCodes(target []int16, codes, scales []byte) int64 {
	return multiplyPortably(target, codes, scales)
}
