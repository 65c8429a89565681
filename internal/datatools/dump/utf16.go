package dump

import (
	"encoding/binary"
	"errors"
	"unicode/utf16"
	"unicode/utf8"

	"golang.org/x/text/transform"
)

const utf8BOM = "\ufeff"

// utf16Decoder converts UTF-16 to UTF-8. Unlike the decoder of x/text it fails on invalid input, where that
// one substitutes U+FFFD and so can turn two keys into one.
type utf16Decoder struct {
	transform.NopResetter
	order binary.ByteOrder
}

var errNotUTF16 = errors.New("the file begins as UTF-16, but is truncated or has half of a surrogate pair")

// Transform implements transform.Transformer.
func (d utf16Decoder) Transform(dst, src []byte, atEOF bool) (written, read int, err error) {
	for len(src)-read >= 2 {
		c, size := rune(d.order.Uint16(src[read:])), 2
		if utf16.IsSurrogate(c) {
			if size = 4; len(src)-read < size {
				break
			}
			if c = utf16.DecodeRune(c, rune(d.order.Uint16(src[read+2:]))); c == utf8.RuneError {
				return written, read, errNotUTF16
			}
		}
		if len(dst)-written < utf8.RuneLen(c) {
			return written, read, transform.ErrShortDst
		}
		written += utf8.EncodeRune(dst[written:], c)
		read += size
	}
	switch {
	case read == len(src):
		return written, read, nil
	case atEOF:
		return written, read, errNotUTF16
	}
	return written, read, transform.ErrShortSrc
}
