package dump

import (
	"bufio"
	"io"
	"strconv"

	"github.com/distributedstorage/ds/internal/kv"
)

// commandWriter writes records as RESP commands, for redis-cli --pipe.
type commandWriter struct {
	w  *bufio.Writer
	db int
}

// NewCommands returns a Writer that writes the commands that replace each record's key.
func NewCommands(w io.Writer) Writer {
	return &commandWriter{w: bufio.NewWriterSize(w, bufferBytes)}
}

func (c *commandWriter) Write(r *Record) error {
	if r.DB != c.db {
		c.db = r.DB
		WriteCommand(c.w, "SELECT", strconv.Itoa(r.DB))
	}
	if r.Type == kv.TypeString {
		return WriteSet(c.w, r)
	}
	key := string(r.Key)
	WriteCommand(c.w, "DEL", key)
	var err error
	if r.Type == kv.TypeStream {
		err = c.writeStream(key, r.Members)
	} else {
		err = SplitIntoCommands(r.Type, key, r.Members, exportLimit, func(words []string, _ int) error {
			WriteCommand(c.w, words...)
			return c.stickyError()
		})
	}
	if r.Expiry > 0 {
		WriteCommand(c.w, "PEXPIREAT", key, strconv.FormatInt(r.Expiry, 10))
	}
	return err
}

func (c *commandWriter) WriteLibrary(source []byte) error {
	WriteCommand(c.w, "FUNCTION", "LOAD", "REPLACE", string(source))
	return c.stickyError()
}

func (c *commandWriter) stickyError() error {
	_, err := c.w.Write(nil)
	return err
}

var exportLimit = Limit{Members: 1000, Bytes: 64 << 10}

func (c *commandWriter) Close() error { return c.w.Flush() }

// WriteCommand writes a command in RESP. Errors are sticky in w, and surface at its next flush.
func WriteCommand[T string | []byte](w *bufio.Writer, words ...T) {
	writeHeader(w, '*', int64(len(words)))
	for _, word := range words {
		writeHeader(w, '$', int64(len(word)))
		_, _ = w.WriteString(string(word))
		_, _ = w.WriteString("\r\n")
	}
}

// WriteSet writes the command that sets a record's key.
func WriteSet(w *bufio.Writer, r *Record) error {
	words := int64(3)
	if r.Expiry > 0 {
		words = 5
	}
	writeHeader(w, '*', words)
	_, _ = w.WriteString("$3\r\nSET\r\n")
	writeHeader(w, '$', int64(len(r.Key)))
	_, _ = w.Write(r.Key)
	_, _ = w.WriteString("\r\n")
	writeHeader(w, '$', r.Size)
	if _, err := io.CopyN(w, r.Value, r.Size); err != nil {
		return err
	}
	_, err := w.WriteString("\r\n")
	if r.Expiry > 0 {
		_, _ = w.WriteString("$4\r\nPXAT\r\n")
		at := strconv.FormatInt(r.Expiry, 10)
		writeHeader(w, '$', int64(len(at)))
		_, err = w.WriteString(at + "\r\n")
	}
	return err
}

func writeHeader(w *bufio.Writer, prefix byte, n int64) {
	var b [24]byte
	_, _ = w.Write(append(strconv.AppendInt(append(b[:0], prefix), n, 10), "\r\n"...))
}
