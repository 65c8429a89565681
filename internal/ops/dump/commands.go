package dump

import (
	"bufio"
	"io"
	"strconv"
)

// commands writes what redis-cli --pipe takes.
type commands struct {
	w  *bufio.Writer
	db int
}

// NewCommands begins a file of commands that set the keys.
func NewCommands(w io.Writer) Writer {
	return &commands{w: bufio.NewWriterSize(w, bufferBytes)}
}

func (c *commands) Write(r *Record) error {
	if r.DB != c.db {
		c.db = r.DB
		WriteCommand(c.w, "SELECT", strconv.Itoa(r.DB))
	}
	return WriteSet(c.w, r)
}

func (c *commands) Close() error { return c.w.Flush() }

// WriteCommand writes a command as clients send it. w remembers its error.
func WriteCommand[T string | []byte](w *bufio.Writer, words ...T) {
	writeHead(w, '*', int64(len(words)))
	for _, word := range words {
		writeHead(w, '$', int64(len(word)))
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
	writeHead(w, '*', words)
	_, _ = w.WriteString("$3\r\nSET\r\n")
	writeHead(w, '$', int64(len(r.Key)))
	_, _ = w.Write(r.Key)
	_, _ = w.WriteString("\r\n")
	writeHead(w, '$', r.Size)
	if _, err := io.CopyN(w, r.Value, r.Size); err != nil {
		return err
	}
	_, err := w.WriteString("\r\n")
	if r.Expiry > 0 {
		_, _ = w.WriteString("$4\r\nPXAT\r\n")
		at := strconv.FormatInt(r.Expiry, 10)
		writeHead(w, '$', int64(len(at)))
		_, err = w.WriteString(at + "\r\n")
	}
	return err
}

func writeHead(w *bufio.Writer, mark byte, n int64) {
	var b [24]byte
	_, _ = w.Write(append(strconv.AppendInt(append(b[:0], mark), n, 10), "\r\n"...))
}
