package indexerlink

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"net"
	"sync"
)

// maxStatusBytes limits a report. An index takes about 200 bytes of it.
const maxStatusBytes = 16 << 20

// ErrClosed means that the link has ended before the reply arrived. The indexer may have executed the command.
var ErrClosed = errors.New("the indexer has ended")

// Parent is the router's end of the link.
type Parent struct {
	frames   *framer
	outgoing chan frame // written by Serve, so that Ask does not block on an indexer that does not read
	closed   chan struct{}
	mu       struct {
		sync.Mutex
		lastID    uint64
		exchanges map[uint64]*exchange
	}
}

type frame struct {
	kind kind
	id   uint64
	body []byte
}

// exchange is a request in progress.
type exchange struct {
	limit   int // bytes of the longest reply that may arrive; guarded by Parent.mu
	offered chan int
	replied chan []byte
}

// NewParent returns the router's end of the link over conn.
func NewParent(conn net.Conn) *Parent {
	p := &Parent{frames: newFramer(conn), outgoing: make(chan frame), closed: make(chan struct{})}
	p.mu.exchanges = map[uint64]*exchange{}
	return p
}

// Serve reads the link until it fails or is closed, and passes each status to report. Then it closes the link.
func (p *Parent) Serve(report func(Status)) error {
	defer close(p.closed)
	defer p.Close()
	go p.writeFrames()
	for {
		h, err := p.frames.readHeader()
		if err != nil {
			return err
		}
		if h.kind == kindStatus {
			err = p.readStatus(h, report)
		} else {
			err = p.readAnswer(h)
		}
		if err != nil {
			return err
		}
	}
}

// Close closes the link, which ends Serve.
func (p *Parent) Close() error { return p.frames.conn.Close() }

func (p *Parent) writeFrames() {
	for {
		select {
		case f := <-p.outgoing:
			_ = p.frames.write(f.kind, f.id, f.body) // then reading fails too
		case <-p.closed:
			return
		}
	}
}

// send returns when the frame is next to be written.
func (p *Parent) send(ctx context.Context, f frame) error {
	select {
	case p.outgoing <- f:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-p.closed:
		return ErrClosed
	}
}

func (p *Parent) readStatus(h header, report func(Status)) error {
	body, err := p.frames.readBody(h, maxStatusBytes)
	if err != nil {
		return err
	}
	var s Status
	if err := json.Unmarshal(body, &s); err != nil {
		return err
	}
	report(s)
	return nil
}

// readAnswer reads an offer or a reply.
func (p *Parent) readAnswer(h header) error {
	x, limit := p.findExchange(h.id)
	if x == nil { // it was canceled
		_, err := p.frames.in.Discard(h.size)
		return err
	}
	body, err := p.frames.readBody(h, limit)
	switch {
	case err != nil:
		return err
	case h.kind == kindReply && len(x.replied) == 0 && bytes.HasSuffix(body, []byte("\r\n")):
		x.replied <- body
	case h.kind == kindOffer && len(x.offered) == 0 && len(body) == 8:
		x.offered <- int(binary.LittleEndian.Uint64(body))
	default:
		return errMalformed
	}
	return nil
}

func (p *Parent) findExchange(id uint64) (x *exchange, limit int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	x = p.mu.exchanges[id]
	if x == nil {
		return nil, 0
	}
	return x, x.limit
}

// Ask sends the result of AppendRequest, and returns the reply. Before it takes a reply above InlineReply, it
// calls reserve, which may block or refuse. The request is canceled if reserve fails or ctx ends.
func (p *Parent) Ask(ctx context.Context, request []byte, reserve func(size int) error) ([]byte, error) {
	x := &exchange{limit: InlineReply, offered: make(chan int, 1), replied: make(chan []byte, 1)}
	id := p.addExchange(x)
	defer p.removeExchange(id)
	if err := p.send(ctx, frame{kindRequest, id, request}); err != nil {
		return nil, err
	}
	reply, err := p.awaitReply(ctx, id, x, reserve)
	if err != nil {
		go func() { _ = p.send(context.Background(), frame{kind: kindCancel, id: id}) }()
	}
	return reply, err
}

func (p *Parent) awaitReply(ctx context.Context, id uint64, x *exchange, reserve func(size int) error) ([]byte, error) {
	for {
		select {
		case reply := <-x.replied:
			return reply, nil
		case size := <-x.offered:
			if err := reserve(size); err != nil {
				return nil, err
			}
			p.mu.Lock()
			x.limit = size
			p.mu.Unlock()
			_ = p.send(ctx, frame{kind: kindFetch, id: id}) // the other cases have its errors
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		case <-p.closed:
			if len(x.replied) == 0 {
				return nil, ErrClosed
			}
		}
	}
}

func (p *Parent) addExchange(x *exchange) (id uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.mu.lastID++
	p.mu.exchanges[p.mu.lastID] = x
	return p.mu.lastID
}

func (p *Parent) removeExchange(id uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.mu.exchanges, id)
}
