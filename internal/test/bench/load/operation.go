//go:build linux

package load

import (
	"bytes"
	"fmt"
	"strconv"
	"strings"
)

// Placeholders in the words of Work.Operation. The numbers must end their word.
const (
	AnyKey = "{key}"   // a key number, drawn for each occurrence
	OwnKey = "{own}"   // a key number that no other connection uses, and that lasts for one operation
	Value  = "{value}" // a whole word: Work.Value bytes
)

// newOperation returns the requests that make up w.Operation: one, or one for each command if it is serial.
func newOperation(w Work) (requests []*batch) {
	if !w.Serial {
		return []*batch{newRequest(w, w.Operation)}
	}
	for i := range w.Operation {
		requests = append(requests, newRequest(w, w.Operation[i:i+1]))
	}
	return requests
}

func newRequest(w Work, commands [][]string) *batch {
	b := &batch{received: make([]byte, 256<<10)}
	for range w.Depth {
		for _, words := range commands {
			b.appendCommand(words, w.Value)
		}
	}
	if w.Then != "" {
		b.appendCommand(strings.Fields(w.Then), 0)
	}
	return b
}

func (b *batch) appendCommand(words []string, valueBytes int) {
	b.replies++
	b.request = fmt.Appendf(b.request, "*%d\r\n", len(words))
	for _, word := range words {
		var offsets *[]int
		if word == Value {
			word = strings.Repeat("x", valueBytes)
		} else if prefix, ok := strings.CutSuffix(word, AnyKey); ok {
			word, offsets = prefix+strings.Repeat("0", digits), &b.keyOffsets
		} else if prefix, ok := strings.CutSuffix(word, OwnKey); ok {
			word, offsets = prefix+strings.Repeat("0", digits), &b.ownOffsets
		}
		b.request = fmt.Appendf(b.request, "$%d\r\n%s\r\n", len(word), word)
		if offsets != nil {
			*offsets = append(*offsets, len(b.request)-digits-2)
		}
	}
}

// replyCounter finds the end of RESP2 replies that arrive in pieces, without copying their values.
type replyCounter struct {
	left int    // replies and array elements that have not begun
	skip int    // bytes that remain of a bulk string
	line []byte // the beginning of an incomplete line
}

// consume processes received bytes, and reports whether all replies are complete. An error or a nil among
// them is a failure, because such a command has not done the work that is being measured.
func (c *replyCounter) consume(b []byte) (done bool, err error) {
	for len(b) > 0 {
		if c.skip > 0 {
			n := min(c.skip, len(b))
			c.skip, b = c.skip-n, b[n:]
			continue
		}
		line, rest, whole := bytes.Cut(b, []byte("\n"))
		if c.line, b = append(c.line, line...), rest; !whole {
			break
		}
		if err := c.count(bytes.TrimSuffix(c.line, []byte("\r"))); err != nil {
			return false, err
		}
		c.line = c.line[:0]
	}
	return c.left == 0 && c.skip == 0, nil
}

// count processes the first line of a reply or of an array element.
func (c *replyCounter) count(line []byte) error {
	if c.left--; c.left < 0 || len(line) == 0 || line[0] == '-' {
		return fmt.Errorf("got reply %.200q", line)
	}
	if line[0] != '$' && line[0] != '*' {
		return nil
	}
	switch n, err := strconv.Atoi(string(line[1:])); {
	case err != nil || n < 0:
		return fmt.Errorf("got reply %.200q", line)
	case line[0] == '$':
		c.skip = n + 2
	default:
		c.left += n
	}
	return nil
}
