package digest

import "math/bits"

// hash41 returns the XXH3 hash of 41 bytes, passed as five little-endian words and a final byte. Every
// write calls it twice. xxh3.Hash is several times slower here, because its loads straddle the preceding
// stores and stall store-to-load forwarding.
func hash41(a, b, c, d, e, last uint64) uint64 {
	sum := uint64(41 * 0x9e3779b185ebca87 % (1 << 64))
	sum += mulFold(c^0x78e5c0cc4ee679cb, d^0x2172ffcc7dd05a82)
	sum += mulFold(a^0xbe4ba423396cfeb8, b^0x1cad21f72c81017c)
	// The second half covers the last 32 bytes, so its words are offset by one byte.
	sum += mulFold((b>>8|c<<56)^0x8e2443f7744608b8, (c>>8|d<<56)^0x4c263a81e69035e0)
	sum += mulFold((d>>8|e<<56)^0xdb979083e96dd4de, (e>>8|last<<56)^0x1f67b3b7a4a44072)
	sum ^= sum >> 37
	sum *= 0x165667919e3779f9
	return sum ^ sum>>32
}

func mulFold(a, b uint64) uint64 {
	high, low := bits.Mul64(a, b)
	return high ^ low
}
