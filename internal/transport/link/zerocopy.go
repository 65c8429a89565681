package link

import (
	"runtime"
	"sync/atomic"
)

// sharedBuf is a buffer that is written without copying, at an offset within the outbox's own buffer.
type sharedBuf struct {
	at   int // offset in the outbox's buffer
	b    []byte
	done func()
}

// releaseShared releases buffers that will not be written. It returns nil.
func releaseShared(shares []sharedBuf) []sharedBuf {
	for i := range shares {
		if done := shares[i].done; done != nil {
			done()
		}
	}
	return nil
}

// write writes buf[from:], interleaved with the shared buffers.
func (o *Outbox) write(buf []byte, from int) error {
	for len(o.shares) > 0 {
		s := o.shares[0]
		if err := o.writeBytes(buf[from:s.at], nil); err != nil {
			return err
		}
		if err := o.writeBytes(s.b, &o.sharedBytes); err != nil {
			return err
		}
		o.shares[0].b = nil
		o.shares = o.shares[1:]
		if s.done != nil {
			s.done()
		}
		from = s.at
	}
	o.shares = nil
	return o.writeBytes(buf[from:], nil)
}

// writeBytes writes b, and also subtracts the written bytes from part unless it is nil.
func (o *Outbox) writeBytes(b []byte, part *atomic.Int64) error {
	for len(b) > 0 {
		n, err := o.writeSome(b)
		o.recordWritten(n)
		if part != nil {
			part.Add(-int64(n))
		}
		if err != nil {
			return err
		}
		b = b[n:]
		if len(b) > 0 {
			// Yield, or small replies could wait behind a hundred writers of megabytes each.
			runtime.Gosched()
		}
	}
	return nil
}

// writeSome writes as much as the connection accepts immediately. If that is nothing, it blocks.
func (o *Outbox) writeSome(b []byte) (int, error) {
	if o.direct != nil {
		if n, err := o.direct.TryWrite(b[:min(len(b), tryChunk)]); n > 0 || err != nil {
			return n, err
		}
	}
	return o.conn.Write(b[:min(len(b), drainChunk)])
}
