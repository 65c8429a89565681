package migrate

import (
	"bufio"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// pipeline is a batch of encoded commands.
type pipeline struct {
	buf      []byte
	commands int
}

// add appends a command.
func (p *pipeline) add(words ...string) *pipeline {
	p.commands++
	p.buf = append(strconv.AppendInt(append(p.buf, '*'), int64(len(words)), 10), "\r\n"...)
	for _, w := range words {
		p.buf = append(strconv.AppendInt(append(p.buf, '$'), int64(len(w)), 10), "\r\n"...)
		p.buf = append(append(p.buf, w...), "\r\n"...)
	}
	return p
}

// addForKeys appends one command that has all the keys as its arguments.
func (p *pipeline) addForKeys(command string, keys []string) {
	p.add(append([]string{command}, keys...)...)
}

// reply is a RESP2 or RESP3 value.
type reply struct {
	kind  byte // the type's first byte; '_' for every form of null, '-' for every form of error
	n     int64
	text  string
	items []reply // of a map: keys and values in turn
}

func (r reply) isNull() bool  { return r.kind == '_' }
func (r reply) isError() bool { return r.kind == '-' }

// hasCode reports whether the reply is an error that begins with one of the words.
func (r reply) hasCode(codes ...string) bool {
	code, _, _ := strings.Cut(r.text, " ")
	return r.isError() && slices.Contains(codes, code)
}

// isTransient reports whether the reply is an error that describes a temporary state of the server. Such an
// error must never be interpreted as an unsupported command.
func (r reply) isTransient() bool {
	return r.hasCode("LOADING", "BUSY", "MASTERDOWN", "CLUSTERDOWN", "TRYAGAIN", "MOVED", "ASK", "NOSERVER", "UNKNOWN", "NOTSERVING") ||
		r.isError() && strings.HasPrefix(r.text, "ERR max number of clients")
}

// number returns an integer, or a string's decimal number.
func (r reply) number() int64 {
	if r.kind == ':' {
		return r.n
	}
	return toInt(r.text)
}

// field returns the value of a map's key, or the zero reply.
func (r reply) field(name string) reply {
	for i := 0; i+1 < len(r.items); i += 2 {
		if r.items[i].text == name {
			return r.items[i+1]
		}
	}
	return reply{}
}

// infoFields adds the fields of an INFO reply to a map. A refused INFO adds none.
func (r reply) infoFields(fields map[string]string) {
	if r.isError() {
		return
	}
	for line := range strings.Lines(r.text) {
		if name, value, ok := strings.Cut(strings.TrimSpace(line), ":"); ok {
			fields[name] = value
		}
	}
}

// infoNumber returns n from a list such as "calls=n,usec=7", or 0.
func infoNumber(list, name string) int64 {
	for pair := range strings.SplitSeq(list, ",") {
		if value, ok := strings.CutPrefix(pair, name+"="); ok {
			return toInt(value)
		}
	}
	return 0
}

// toInt parses a decimal number. Anything else is 0.
func toInt(text string) int64 {
	n, _ := strconv.ParseInt(text, 10, 64)
	return n
}

var errProtocol = errors.New("the reply is not in the Redis protocol")

const (
	maxBulkBytes  = 64 << 20 // the largest value that a store accepts
	maxReplyDepth = 8
)

// readReply reads one value.
func readReply(in *bufio.Reader, depth int) (reply, error) {
	line, err := in.ReadSlice('\n')
	if err != nil {
		return reply{}, err
	}
	if len(line) < 3 || depth > maxReplyDepth {
		return reply{}, errProtocol
	}
	r, rest := reply{kind: line[0]}, line[1:len(line)-2]
	switch r.kind {
	case '+', '-', '_', ',', '#', '(':
		r.text = string(rest)
		return r, nil
	case ':', '$', '=', '!', '*', '~', '>', '%':
		if r.n, err = strconv.ParseInt(string(rest), 10, 64); err != nil {
			return r, errProtocol
		}
	default:
		return r, errProtocol
	}
	switch {
	case r.kind == ':':
	case r.n < 0:
		r.kind = '_'
	case r.kind == '$' || r.kind == '=' || r.kind == '!':
		if r.kind == '!' {
			r.kind = '-'
		}
		r.text, err = readBulk(in, r.n)
	default:
		if r.kind == '%' {
			r.n *= 2
		}
		for i := int64(0); i < r.n && err == nil; i++ {
			var item reply
			item, err = readReply(in, depth+1)
			r.items = append(r.items, item)
		}
	}
	return r, err
}

func readBulk(in *bufio.Reader, size int64) (string, error) {
	if size > maxBulkBytes {
		return "", fmt.Errorf("a key or value has %d bytes, more than any store accepts", size)
	}
	var text strings.Builder
	text.Grow(int(size))
	for text.Len() < int(size) {
		part, err := in.Peek(min(int(size)-text.Len(), in.Size()))
		if err != nil {
			return "", err
		}
		text.Write(part)
		_, _ = in.Discard(len(part))
	}
	_, err := in.Discard(2)
	return text.String(), err
}
