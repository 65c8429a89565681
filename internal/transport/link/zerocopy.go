package link

import (
	"runtime"
	"sync/atomic"
)

// share is memory that goes out as it is, between the bytes of a buffer.
type share struct {
	at   int // bytes of the buffer before it
	b    []byte
	done func()
}

// letGo drops shares that will not be written.
func letGo(shares []share) []share {
	for i := range shares {
		if done := shares[i].done; done != nil {
			done()
		}
	}
	return nil
}

// write writes buf[from:] and the shares that belong between its bytes.
func (o *Outbox) write(buf []byte, from int) error {
	for len(o.shares) > 0 {
		s := o.shares[0]
		if err := o.writeBytes(buf[from:s.at], nil); err != nil {
			return err
		}
		if err := o.writeBytes(s.b, &o.lent); err != nil {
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

// writeBytes writes b, which is counted in part too if that is not nil.
func (o *Outbox) writeBytes(b []byte, part *atomic.Int64) error {
	for len(b) > 0 {
		n, err := o.writeSome(b)
		o.took(n)
		if part != nil {
			part.Add(-int64(n))
		}
		if err != nil {
			return err
		}
		b = b[n:]
		if len(b) > 0 {
			runtime.Gosched() // a hundred may write megabytes each, and somebody small wait for them
		}
	}
	return nil
}

// writeSome writes what the connection takes now. It waits if that is nothing.
func (o *Outbox) writeSome(b []byte) (int, error) {
	if o.direct != nil {
		if n, err := o.direct.TryWrite(b[:min(len(b), tryChunk)]); n > 0 || err != nil {
			return n, err
		}
	}
	return o.conn.Write(b[:min(len(b), drainChunk)])
}
