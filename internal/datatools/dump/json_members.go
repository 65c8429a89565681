package dump

import (
	"bufio"
	"bytes"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
)

// jsonArray is the value of a collection in JSON Lines. A short one is set aside, so that the fields of its
// object may come in any order. A long one is streamed from the input, and must be the last field.
type jsonArray struct {
	unread, streamed bool
	text             []byte      // of a short array
	short            jsonScanner // reads text
	member           Member
	word             []byte // a score, or a word of a row
	order            rowOrder
}

var errValueNotLast = fmt.Errorf("a value of more than %d KiB must be the last field of its object", bufferBytes>>10)

// beginArray sets the array that comes next aside, if it is short.
func (j *jsonReader) beginArray() error {
	a := &j.array
	ahead, _ := j.r.Peek(j.r.Buffered())
	length := measureArray(ahead)
	if length == 0 {
		ahead, _ = j.r.Peek(j.r.Size())
		length = measureArray(ahead)
	}
	if a.unread, a.streamed = true, length == 0; a.streamed {
		if len(ahead) == j.r.Size() && (!j.fields["type"] || !j.fields["key"] && !j.fields["key64"]) {
			return errValueNotLast
		}
		return nil
	}
	a.text = append(a.text[:0], ahead[:length]...)
	if a.short.r == nil {
		a.short.r = bufio.NewReader(nil)
	}
	a.short.r.Reset(bytes.NewReader(a.text))
	a.short.line = j.line
	j.line += bytes.Count(a.text, []byte("\n"))
	_, err := j.r.Discard(length)
	return err
}

// measureArray returns the length of the array at the start of text, or 0 if it does not end there.
func measureArray(text []byte) int {
	depth, quoted := 0, false
	for i := 0; i < len(text); i++ {
		switch c := text[i]; {
		case c == '"':
			quoted = !quoted
		case quoted && c == '\\':
			i++
		case quoted:
		case c == '[':
			depth++
		case c == ']':
			if depth--; depth == 0 {
				return i + 1
			}
		}
	}
	return 0
}

// readMembers implements Members.
func (j *jsonReader) readMembers(visit func(*Member) error) error {
	s, streamed := &j.array.short, j.array.streamed
	if streamed {
		s = &j.jsonScanner
	}
	j.array.unread, j.array.streamed, j.array.order = false, false, rowOrder{}
	c, err := s.expect("[")
	if next, _ := s.peek(); next == ']' {
		c, err = s.expect("]")
	}
	for err == nil && c != ']' {
		if err = j.readMember(s); err != nil {
			break
		}
		if err := visit(&j.array.member); err != nil {
			return err
		}
		c, err = s.expect(",]")
	}
	if err == nil && streamed {
		if c, err = s.expect(",}"); c == ',' {
			err = errValueNotLast
		}
	}
	if err != nil {
		return s.addLine(err)
	}
	return nil
}

func (j *jsonReader) readMember(s *jsonScanner) (err error) {
	m := &j.array.member
	*m = Member{Name: m.Name[:0], Value: m.Value[:0], Row: m.Row[:0]}
	form := FormOf(j.record.Type)
	switch form {
	case Rows:
		return j.readRow(s)
	case Names:
		m.Name, err = j.readText(s, m.Name)
		return err
	}
	if c, err := s.peek(); err != nil {
		return err
	} else if c != '[' {
		return errors.New(`a hash has the form [["field","value"],…], and a zset [["member",1.5],…]; ` +
			`a Bloom filter has [["cursor","chunk"],…]`)
	}
	_, _ = s.r.Discard(1)
	if m.Name, err = j.readText(s, m.Name); err != nil {
		return err
	}
	if _, err = s.expect(","); err != nil {
		return err
	}
	if form == Pairs {
		err = j.readFieldValue(s, m)
	} else {
		m.Score, err = j.readScore(s)
	}
	if err == nil {
		_, err = s.expect("]")
	}
	return err
}

// readFieldValue reads the value of a hash field, and its expiry if that follows.
func (j *jsonReader) readFieldValue(s *jsonScanner, m *Member) (err error) {
	if m.Value, err = j.readText(s, m.Value); err != nil {
		return err
	}
	if c, _ := s.peek(); c != ',' {
		return nil
	}
	_, _ = s.r.Discard(1)
	if m.Expiry, err = j.readInteger(s); err != nil || m.Expiry < 0 {
		return errors.New(`a hash field has the form ["field","value"], or ["field","value",EXPIRY] with a time in Unix milliseconds`)
	}
	return nil
}

// readScore reads a number, with or without quotes.
func (j *jsonReader) readScore(s *jsonScanner) (float64, error) {
	c, err := s.peek()
	if c == '"' {
		j.array.word, err = j.readText(s, j.array.word)
	} else {
		j.array.word = append(j.array.word[:0], s.readNumber()...)
	}
	if err != nil {
		return 0, err
	}
	return ParseScore(j.array.word)
}

// readText reads a string, or an object with the field base64, into buf, which it overwrites.
func (j *jsonReader) readText(s *jsonScanner, buf []byte) ([]byte, error) {
	c, err := s.peek()
	encoded := c == '{'
	if err == nil && !encoded && c != '"' {
		return buf, fmt.Errorf(`invalid character %q: expected a string; a number needs quotes here, as in "42"`, c)
	}
	if encoded {
		_, _ = s.r.Discard(1)
		if _, err = s.peek(); err == nil && !s.skipWord(`"base64"`) {
			return buf, errors.New(`binary data in a collection has the form {"base64":"…"}`)
		}
		_, err = s.expect(":")
	}
	if err == nil {
		err = s.readString(&j.value)
	}
	if err != nil {
		return buf, err
	}
	if encoded {
		if buf, err = io.ReadAll(base64.NewDecoder(base64.StdEncoding, j.value.reader())); err != nil {
			return buf, errors.New("a member is not standard base64 with padding")
		}
		_, err = s.expect("}")
		return buf, err
	}
	buf = buf[:0]
	for _, part := range j.value.parts {
		buf = append(buf, part...)
	}
	if j.value.overflow.size() > 0 {
		rest, err := io.ReadAll(j.value.overflow.reader())
		return append(buf, rest...), err
	}
	return buf, nil
}
