package respclient

import (
	"bufio"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/distributedstorage/ds/internal/datatools/dump"
)

// Reply is a RESP2 or RESP3 value.
type Reply struct {
	Kind  byte  // the type's first byte; '_' for every form of null, '-' for every form of error
	N     int64 // an integer, or the length of a string or of Items
	Text  string
	Items []Reply // of a map: keys and values in turn
}

// IsNull reports whether the reply is null.
func (r Reply) IsNull() bool { return r.Kind == '_' }

// IsError reports whether the reply is an error.
func (r Reply) IsError() bool { return r.Kind == '-' }

// HasCode reports whether the reply is an error that begins with one of the words.
func (r Reply) HasCode(codes ...string) bool {
	return r.IsError() && slices.Contains(codes, Refusal(r.Text).Code())
}

// Err returns the first error in the reply or its items as a Refusal, or nil.
func (r Reply) Err() (err error) {
	if r.IsError() {
		return Refusal(r.Text)
	}
	for i := 0; i < len(r.Items) && err == nil; i++ {
		err = r.Items[i].Err()
	}
	return err
}

// Field returns the value of a map's key, or the zero Reply.
func (r Reply) Field(name string) Reply {
	for i := 0; i+1 < len(r.Items); i += 2 {
		if r.Items[i].Text == name {
			return r.Items[i+1]
		}
	}
	return Reply{}
}

// ToInt parses a decimal number. Anything else is 0.
func ToInt(text string) int64 {
	n, _ := strconv.ParseInt(text, 10, 64)
	return n
}

const (
	// MaxBulkBytes is the largest value that a store accepts.
	MaxBulkBytes  = 64 << 20
	maxReplyDepth = 8
)

// Reader decodes RESP.
type Reader struct {
	*bufio.Reader
	member dump.Member // reused for each member of a snapshot
	word   []byte
}

// NewReader returns a Reader with a buffer of its own.
func NewReader(r io.Reader) *Reader { return &Reader{Reader: bufio.NewReaderSize(r, 256<<10)} }

// ReadHeader reads a value up to the body of a string or the items of an aggregate, which stay unread.
func (in *Reader) ReadHeader() (Reply, error) {
	line, err := in.ReadSlice('\n')
	if err != nil && err != bufio.ErrBufferFull {
		return Reply{}, err
	} else if err != nil || len(line) < 3 {
		return Reply{}, fmt.Errorf("%w: %.40q", ErrProtocol, line)
	}
	r, rest := Reply{Kind: line[0]}, line[1:len(line)-2]
	if strings.IndexByte("+-_,#(", r.Kind) >= 0 {
		r.Text = string(rest)
		return r, nil
	}
	switch r.N, err = strconv.ParseInt(string(rest), 10, 64); {
	case err != nil || strings.IndexByte(":$=!*~>%", r.Kind) < 0:
		return Reply{}, fmt.Errorf("%w: %.40q", ErrProtocol, line)
	case r.N < 0 && r.Kind != ':':
		r.Kind = '_'
	case r.Kind == '%':
		r.N *= 2
	case r.Kind == '!':
		r.Kind = '-'
		r.Text, err = in.ReadBody(r.N)
	}
	return r, err
}

// ReadBody reads a string after its header.
func (in *Reader) ReadBody(size int64) (string, error) {
	if size > MaxBulkBytes { // it has grown since it was measured
		return "", Transientf("a key or value has %d bytes, more than any store accepts", size)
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

// ReadReply reads a whole value.
func (in *Reader) ReadReply() (Reply, error) { return in.readTree(0) }

func (in *Reader) readTree(depth int) (Reply, error) {
	if depth > maxReplyDepth {
		return Reply{}, ErrProtocol
	}
	r, err := in.ReadHeader()
	switch r.Kind {
	case '$', '=':
		r.Text, err = in.ReadBody(r.N)
	case '*', '~', '>', '%':
		for i := int64(0); i < r.N && err == nil; i++ {
			var item Reply
			item, err = in.readTree(depth + 1)
			r.Items = append(r.Items, item)
		}
	}
	return r, err
}
