package replica

import "github.com/distributedstorage/ds/internal/kv/wire"

// Responses is a batch of encoded responses, each of which may be sent only once its LSN is durable. The
// caller of Handle owns the batch and reuses it.
type Responses struct {
	buf   []byte // encoded frames, without sequence numbers yet
	items []response
	large []queuedLargeResponse
	bytes int // total length of the values in large
}

// LargeResponse is a response that is sent in chunks. Head is its encoded frame without the value.
type LargeResponse struct{ Head, Value []byte }

type queuedLargeResponse struct {
	LargeResponse
	lsn LSN
}

type response struct {
	lsn LSN // must be durable before the response is sent; 0 = no wait
	end int // end offset in buf
}

// Bytes returns the total length of the responses.
func (a *Responses) Bytes() int { return len(a.buf) + a.bytes }

// Len returns the number of responses.
func (a *Responses) Len() int { return len(a.items) + len(a.large) }

// resetKeeping empties the batch. It keeps the buffer for reuse, unless that is longer than that many bytes.
func (a *Responses) resetKeeping(bytes int) {
	if cap(a.buf) > bytes {
		a.buf = nil
	}
	clear(a.large)
	a.buf, a.items, a.large, a.bytes = a.buf[:0], a.items[:0], a.large[:0], 0
}

func (a *Responses) add(lsn LSN, f *wire.Frame) {
	a.buf = wire.AppendUnsealed(a.buf, f)
	a.finishResponse(lsn)
}

// addLarge adds a response with a large value. The value is not copied and must not be modified afterwards.
func (a *Responses) addLarge(lsn LSN, f *wire.Frame, value []byte) {
	a.large = append(a.large, queuedLargeResponse{LargeResponse{wire.AppendUnsealed(nil, f), value}, lsn})
	a.bytes += len(value)
}

// finishResponse completes the response that was just appended to buf.
func (a *Responses) finishResponse(lsn LSN) {
	a.items = append(a.items, response{lsn: lsn, end: len(a.buf)})
}
