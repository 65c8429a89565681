package engine

// multiplyPortably returns the inner product of a target's codes and a vector's scaled codes. Both have one block for
// each scale. The sum of a block is below 2^28, and the result below 2^45.
func multiplyPortably(target []int16, codes, scales []byte) (product int64) {
	for i, scale := range scales {
		t := (*[blockElements]int16)(target[i*blockElements:])
		c := (*[blockElements]byte)(codes[i*blockElements:])
		var sum int32
		for j := 0; j < blockElements; j += 4 {
			sum += int32(t[j])*int32(int8(c[j])) + int32(t[j+1])*int32(int8(c[j+1])) +
				int32(t[j+2])*int32(int8(c[j+2])) + int32(t[j+3])*int32(int8(c[j+3]))
		}
		product += int64(sum) * int64(scale)
	}
	return product
}
