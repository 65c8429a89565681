package dump

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/distributedstorage/ds/internal/kv/rdb"
)

// jsonScanner reads the tokens of JSON.
type jsonScanner struct {
	r    *bufio.Reader
	line int // from 1
}

// addLine adds the position to an error in the input.
func (s *jsonScanner) addLine(err error) error {
	if err == io.EOF {
		err = io.ErrUnexpectedEOF
	}
	return fmt.Errorf("line %d: %w", s.line, err)
}

// peek skips white space and returns the next byte without consuming it.
func (s *jsonScanner) peek() (byte, error) {
	for {
		c, err := s.r.ReadByte()
		switch {
		case err != nil:
			return 0, err
		case c == '\n':
			s.line++
		case c != ' ' && c != '\t' && c != '\r':
			return c, s.r.UnreadByte()
		}
	}
}

// expect consumes one of the characters.
func (s *jsonScanner) expect(chars string) (byte, error) {
	c, err := s.peek()
	if err != nil {
		return 0, err
	}
	if strings.IndexByte(chars, c) < 0 {
		found, _, _ := s.r.ReadRune()
		return 0, fmt.Errorf("invalid character %q: expected %s", found, strings.Join(strings.Split(chars, ""), " or "))
	}
	return s.r.ReadByte()
}

// skipWord consumes word if it comes next.
func (s *jsonScanner) skipWord(word string) bool {
	if next, _ := s.r.Peek(len(word)); string(next) != word {
		return false
	}
	_, _ = s.r.Discard(len(word))
	return true
}

// readNumber consumes the characters of a number, up to more than a float64 has without an exponent.
func (s *jsonScanner) readNumber() string {
	next, _ := s.r.Peek(400)
	number := string(next[:len(next)-len(bytes.TrimLeft(next, "+-.0123456789eE"))])
	_, _ = s.r.Discard(len(number))
	return number
}

var errNotUTF8 = errors.New("the text is not UTF-8: convert the file (iconv -t UTF-8), or give binary data in key64 and value64")

// readString reads a string into to, without its quotes and escapes.
func (s *jsonScanner) readString(to *chunks) error {
	to.reset()
	if _, err := s.expect(`"`); err != nil {
		return err
	}
	for to.size <= rdb.MaxStringBytes/3*4+4 { // the longest value in base64
		buffered, _ := s.r.Peek(s.r.Buffered())
		n := 0
		for n < len(buffered) && isPlainASCII(buffered[n]) {
			n++
		}
		to.append(buffered[:n])
		_, _ = s.r.Discard(n)

		c, size, err := s.r.ReadRune()
		switch {
		case err != nil:
			return err
		case c == '"':
			return to.overflow.err
		case c == utf8.RuneError && size == 1:
			return errNotUTF8
		case c < ' ':
			return fmt.Errorf("a string has the control character %q: escape it, or add the missing quote", c)
		case c == '\\':
			if c, err = s.readEscape(); err != nil {
				return err
			}
		}
		var b [utf8.UTFMax]byte
		to.append(utf8.AppendRune(b[:0], c))
	}
	return errors.New("a string is longer than Redis allows")
}

func isPlainASCII(c byte) bool { return c >= ' ' && c < utf8.RuneSelf && c != '"' && c != '\\' }

// readEscape returns the character that the text after a backslash stands for.
func (s *jsonScanner) readEscape() (rune, error) {
	c, err := s.r.ReadByte()
	if err != nil {
		return 0, err
	}
	if i := strings.IndexByte(`"\/bfnrt`, c); i >= 0 {
		return rune("\"\\/\b\f\n\r\t"[i]), nil
	}
	if c != 'u' {
		return 0, fmt.Errorf("JSON has no escape %q after a backslash", c)
	}
	first, err := s.readHex()
	if err != nil || !utf16.IsSurrogate(first) {
		return first, err
	}
	if s.skipWord(`\u`) {
		second, err := s.readHex()
		if pair := utf16.DecodeRune(first, second); err != nil || pair != utf8.RuneError {
			return pair, err
		}
	}
	return 0, fmt.Errorf(`\u%04x is half of a surrogate pair and has no UTF-8 form: give binary data in key64 and value64`, first)
}

func (s *jsonScanner) readHex() (rune, error) {
	digits, err := s.r.Peek(4)
	if err != nil {
		return 0, err
	}
	n, err := strconv.ParseUint(string(digits), 16, 16)
	if err != nil {
		return 0, fmt.Errorf(`\u is followed by %q, not by four hexadecimal digits`, digits)
	}
	_, err = s.r.Discard(4)
	return rune(n), err
}

// chunks is a byte buffer that grows without copying its contents, and keeps its memory when it is reset.
// What exceeds maxHeldBytes goes to a temporary file.
type chunks struct {
	parts    [][]byte // all but the last hold chunkBytes
	overflow spill
	size     int64
}

const chunkBytes = 64 << 10

func (c *chunks) reset() {
	c.parts, c.size = c.parts[:0], 0
	c.overflow.reset()
	c.addPart()
}

func (c *chunks) addPart() {
	n := len(c.parts)
	if n < cap(c.parts) && c.parts[:n+1][n] != nil {
		c.parts = append(c.parts, c.parts[:n+1][n][:0])
	} else {
		c.parts = append(c.parts, make([]byte, 0, chunkBytes))
	}
}

func (c *chunks) append(p []byte) {
	c.size += int64(len(p))
	if c.size > maxHeldBytes {
		_, _ = c.overflow.Write(p) // the error is sticky
		return
	}
	for {
		last := &c.parts[len(c.parts)-1]
		n := min(len(p), chunkBytes-len(*last))
		*last = append(*last, p[:n]...)
		if p = p[n:]; len(p) == 0 {
			return
		}
		c.addPart()
	}
}

// reader returns the contents. It is valid until the next reset.
func (c *chunks) reader() io.Reader {
	parts := make([]io.Reader, len(c.parts))
	for i, p := range c.parts {
		parts[i] = bytes.NewReader(p)
	}
	if c.overflow.size() > 0 {
		parts = append(parts, c.overflow.reader())
	}
	return io.MultiReader(parts...)
}
