package rdb

import "bytes"

// lzfPrefix begins a compressed string. Its compressed and its full length follow.
const lzfPrefix = 0xc3

// The limits of LZF's runs, in bytes.
const maxLiteral, minReference, maxReference = 32, 3, 264

// lzfWriter compresses the runs of zeros in a string, by a factor of up to 88. It keeps all other bytes as they are.
type lzfWriter struct {
	out     encoder
	size    uint64 // of the output
	literal []byte // the bytes before the zeros that have not been written
	zeros   int    // at the end of the input so far
}

func (z *lzfWriter) write(p []byte) error {
	if len(p) <= len(zeros) && bytes.Equal(p, zeros[:len(p)]) {
		z.zeros += len(p)
		return nil
	}
	for _, b := range p {
		if b == 0 {
			z.zeros++
			continue
		}
		z.endZeros()
		z.addLiteral(b)
	}
	return z.out.err
}

// endZeros writes one zero, and references to it that overlap their own output.
func (z *lzfWriter) endZeros() {
	if z.zeros > minReference {
		z.addLiteral(0)
		z.endLiteral()
		for z.zeros--; z.zeros >= minReference; z.zeros -= min(z.zeros, maxReference) {
			z.repeatLastByte(min(z.zeros, maxReference))
		}
	}
	for ; z.zeros > 0; z.zeros-- {
		z.addLiteral(0)
	}
}

func (z *lzfWriter) repeatLastByte(times int) {
	if n := times - 2; n < 7 {
		z.emit(byte(n<<5), 0)
	} else {
		z.emit(7<<5, byte(n-7), 0)
	}
}

func (z *lzfWriter) addLiteral(b byte) {
	z.literal = append(z.literal, b)
	if len(z.literal) == maxLiteral {
		z.endLiteral()
	}
}

func (z *lzfWriter) endLiteral() {
	if len(z.literal) > 0 {
		z.emit(byte(len(z.literal) - 1))
		z.emit(z.literal...)
		z.literal = z.literal[:0]
	}
}

func (z *lzfWriter) emit(p ...byte) {
	z.size += uint64(len(p))
	_, _ = z.out.Write(p) // the error is sticky
}

// encodePacked closes a writer whose output went to the spill, and encodes that as a string of size bytes.
func (e *encoder) encodePacked(z *lzfWriter, size uint64) error {
	packedSize, err := z.close()
	if err != nil {
		return err
	}
	e.b = appendLength(appendLength(append(e.b, lzfPrefix), packedSize), size)
	return e.spill.MoveTo(e)
}

// close writes the rest, and returns the size of the output.
func (z *lzfWriter) close() (size uint64, err error) {
	z.endZeros()
	z.endLiteral()
	return z.size, z.out.flush()
}
