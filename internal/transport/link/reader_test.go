package link

import (
	"bytes"
	"errors"
	"io"
	"net"
	"os"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"
	"weak"

	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/wire"
	"github.com/distributedstorage/ds/internal/test/require"
)

// frames encodes Refuse frames with these texts, numbered from seq.
func frames(seq uint32, texts ...string) []byte {
	var b []byte
	for i, text := range texts {
		b = wire.Append(b, &wire.Frame{Type: wire.Refuse, Seq: seq + uint32(i), Value: []byte(text)})
	}
	return b
}

// scripted is a conn whose reads return these pieces, then the error.
type scripted struct {
	net.Conn
	pieces [][]byte
	err    error
}

func (c *scripted) Read(p []byte) (int, error) {
	if len(c.pieces) == 0 {
		return 0, c.err
	}
	n := copy(p, c.pieces[0])
	if c.pieces[0] = c.pieces[0][n:]; len(c.pieces[0]) == 0 {
		c.pieces = c.pieces[1:]
	}
	return n, nil
}

func texts(t *testing.T, batch [][]byte) (all []string) {
	t.Helper()
	for _, frame := range batch {
		var f wire.Frame
		require.NoError(t, wire.Decode(frame, &f))
		all = append(all, string(f.Value))
	}
	return all
}

// next reads one batch and compares the texts in it.
func next(t *testing.T, r *Reader, want string) {
	t.Helper()
	batch, err := r.Next()
	if got := strings.Join(texts(t, batch), " "); err != nil || got != want {
		t.Fatalf("Next gives %q, %v; want %q", got, err, want)
	}
}

func fails(t *testing.T, r *Reader, want string) {
	t.Helper()
	batch, err := r.Next()
	if err == nil || !strings.Contains(err.Error(), want) || len(batch) != 0 {
		t.Fatalf("Next gives %d frames, %v; want %q", len(batch), err, want)
	}
}

func TestReaderBatchesWhatArrived(t *testing.T) {
	three, fourth := frames(1, "a", "b", "c"), frames(4, "d")
	r := NewReader(&scripted{err: io.EOF, pieces: [][]byte{append(three, fourth[:9]...), fourth[9:]}})
	next(t, r, "a b c")
	next(t, r, "d")
	fails(t, r, "EOF")
}

func TestReaderTakesSingleBytes(t *testing.T) {
	r := NewReader(&scripted{err: io.EOF, pieces: bytes.SplitAfter(frames(1, "one", "two"), nil)})
	next(t, r, "one")
	next(t, r, "two")
	fails(t, r, "EOF")
}

func TestReaderGivesGoodFramesBeforeABadOne(t *testing.T) {
	gap := append(frames(1, "a"), frames(3, "c")...)
	r := NewReader(&scripted{err: io.EOF, pieces: [][]byte{gap}})
	next(t, r, "a")
	fails(t, r, "sequence is 3, expected 2")
}

func TestReaderRefuses(t *testing.T) {
	flipped := frames(1, "abc")
	flipped[len(flipped)-1] ^= 1
	for name, c := range map[string]struct {
		bytes []byte
		want  string
	}{
		"repeat":   {append(frames(1, "a"), frames(1, "a")...), "sequence is 1, expected 2"},
		"checksum": {flipped, "checksum"},
		"short":    {[]byte{3, 0, 0, 0}, "length"},
		"huge":     {[]byte{0, 0, 0, 255}, "length"},
		"cut":      {frames(1, "abc")[:20], "unexpected EOF"},
		"stranger": {frames(1, strings.Repeat("x", handshakeLimit)), "longer than"},
	} {
		t.Run(name, func(t *testing.T) {
			r := NewReader(&scripted{err: io.EOF, pieces: [][]byte{c.bytes}})
			var err error
			for err == nil {
				_, err = r.Next()
			}
			if !strings.Contains(err.Error(), c.want) {
				t.Errorf("ends with %v, want %q", err, c.want)
			}
		})
	}
}

// A length announced by an unauthenticated peer must not cause an allocation.
func TestReaderMemoryFollowsWhatArrived(t *testing.T) {
	big := frames(1, strings.Repeat("x", 3<<20))
	r := NewReader(&scripted{err: io.EOF, pieces: [][]byte{big[:100], big[100:], frames(2, "small")}})
	r.Admit()
	next(t, r, strings.Repeat("x", 3<<20))
	if len(r.buf) < len(big) || len(r.buf) > 2*len(big) {
		t.Errorf("buffer of %d bytes for a frame of %d", len(r.buf), len(big))
	}
	next(t, r, "small")
	conn := r.conn.(*scripted)
	for seq := uint32(3); len(r.buf) > readSize; seq++ {
		if seq > 16*shrinkAfter {
			t.Fatalf("buffer still has %d bytes after %d small frames", len(r.buf), seq)
		}
		conn.pieces = [][]byte{frames(seq, "small")}
		next(t, r, "small")
	}
}

func TestReaderIdleTimeout(t *testing.T) {
	near, _ := pipePair(t)
	r := NewReader(near)
	r.SetIdleTimeout(time.Millisecond)
	if _, err := r.Next(); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("silence ends with %v", err)
	}
}

// pausedConn is a connection of a process that is paused during its first read, for longer than any deadline.
type pausedConn struct {
	net.Conn
	resumed bool
}

func (c *pausedConn) Read(p []byte) (int, error) {
	if !c.resumed {
		c.resumed = true
		return 0, os.ErrDeadlineExceeded
	}
	return c.Conn.Read(p)
}

func TestReaderDoesNotCountItsOwnPause(t *testing.T) {
	near, far := require.TCPPair(t)
	require.Success(t)(far.Write(frames(1, "a")))
	r := NewReader(&pausedConn{Conn: near})
	r.SetIdleTimeout(time.Hour)
	next(t, r, "a")
}

func TestReaderInterrupt(t *testing.T) {
	eachConn(t, func(t *testing.T, near, far net.Conn) {
		for _, timeout := range []time.Duration{0, time.Hour} {
			r := NewReader(near)
			r.SetIdleTimeout(timeout)
			ended := make(chan error)
			go func() {
				_, err := r.Next()
				ended <- err
			}()
			r.Interrupt()
			if err := <-ended; !errors.Is(err, errInterrupted) {
				t.Errorf("silence %v: %v", timeout, err)
			}
		}
	})
}

func TestReaderBatchesABacklog(t *testing.T) {
	const count = 200
	backlog := frames(1, slices.Repeat([]string{strings.Repeat("v", 10_000)}, count)...)
	r, batches := NewReader(&scripted{pieces: [][]byte{backlog}}), 0
	r.Admit()
	for n := 0; n < count; batches++ {
		batch, err := r.Next()
		require.NoError(t, err)
		n += len(batch)
	}
	if batches > 8 || len(r.buf) > maxBatchSize {
		t.Errorf("%d bytes take %d batches and a buffer of %d bytes", len(backlog), batches, len(r.buf))
	}
}

func TestReaderKeepsNoLargeFrameOfAnEarlierBatch(t *testing.T) {
	const valueBytes = 4 << 20
	head := wire.Frame{Type: wire.ReadReply, Head: kv.Head{Kind: kv.Live, Length: valueBytes}}
	conn := &scripted{err: io.EOF}
	c := wire.NewChunker(wire.AppendUnsealed(nil, &head), make([]byte, valueBytes))
	for seq := uint32(1); c.Remaining() > 0; seq++ {
		conn.pieces = append(conn.pieces, c.AppendNext(nil, seq))
	}
	announced := 0
	r := NewReader(conn)
	r.frames.Heap = func(bytes int) { announced = bytes }
	r.Admit()
	batch, err := r.Next()
	require.NoError(t, err)
	require.Equal(t, announced, len(batch[0]))
	frame := weak.Make(&batch[0][0])
	fails(t, r, "EOF")
	runtime.GC()
	if frame.Value() != nil {
		t.Error("the reader still refers to the frame")
	}
	runtime.KeepAlive(r)
}
