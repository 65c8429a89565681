package children

import (
	"cmp"
	"io"
	"math"
	"os"
)

// spillWriter passes a dump to a client at the speed at which that reads. After startSpilling, it puts the rest in a
// temporary file instead, so that a slow client does not delay other dumps.
type spillWriter struct {
	to     io.Writer
	dir    string
	direct *io.PipeWriter
	sent   chan error // the result of the direct part
	spill  *os.File   // nil until it is needed
}

// startSpillWriter returns a writer whose finish must be called.
func startSpillWriter(to io.Writer, dir string) *spillWriter {
	from, direct := io.Pipe()
	w := &spillWriter{to: to, dir: dir, direct: direct, sent: make(chan error, 1)}
	go func() {
		_, err := io.Copy(to, from)
		from.CloseWithError(err)
		w.sent <- err
	}()
	return w
}

// startSpilling also applies to a Write that is waiting for the client.
func (w *spillWriter) startSpilling() { _ = w.direct.Close() }

// Write implements io.Writer.
func (w *spillWriter) Write(p []byte) (int, error) {
	sent, err := w.direct.Write(p)
	if err != io.ErrClosedPipe {
		return sent, err
	}
	if w.spill == nil {
		if w.spill, err = os.CreateTemp(w.dir, ".sync-*"); err != nil {
			return sent, err
		}
		_ = os.Remove(w.spill.Name())
	}
	spilled, err := w.spill.Write(p[sent:])
	return sent + spilled, err
}

// finish sends the rest, unless the dump has failed.
func (w *spillWriter) finish(failure error) error {
	w.startSpilling()
	err := cmp.Or(<-w.sent, failure)
	if w.spill == nil {
		return err
	}
	defer w.spill.Close()
	if err == nil {
		_, err = io.Copy(w.to, io.NewSectionReader(w.spill, 0, math.MaxInt64))
	}
	return err
}
