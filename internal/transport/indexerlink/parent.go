package indexerlink

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"net"
	"sync"
)

// maxStatusBytes limits a report. An index takes about 200 bytes of it.
const maxStatusBytes = 16 << 20

// ErrClosed means that the link has ended before the reply arrived. The indexer may have executed the command.
var ErrClosed = errors.New("the indexer has ended")

// ErrAborted means that the indexer has dropped the rest of a long reply: see Call.AbortIfStalled.
var ErrAborted = errors.New("the indexer has dropped the reply")

// Parent is the router's end of the link.
type Parent struct {
	// OnHold gets the arguments of Child.RequestHold, unless it is nil. Set it before Serve. It must not block.
	OnHold func(prefixes []string)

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
	answers chan frame // has room for a slice and the abort that may follow it
	begun   bool       // a slice has arrived; only Serve uses it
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
		switch h.kind {
		case kindStatus:
			err = p.readStatus(h, report)
		case kindHold:
			err = p.readHold(h)
		default:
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

// readAnswer reads a frame that belongs to a request.
func (p *Parent) readAnswer(h header) error {
	x := p.findExchange(h.id)
	if x == nil { // it was canceled
		_, err := p.frames.in.Discard(h.size)
		return err
	}
	body, err := p.frames.readBody(h, SliceBytes)
	if err != nil {
		return err
	}
	f := frame{h.kind, h.id, body}
	if !x.accepts(f) {
		return errMalformed
	}
	x.begun = true
	x.answers <- f
	return nil
}

func (x *exchange) accepts(f frame) bool {
	switch f.kind {
	case kindAbort:
		return len(x.answers) < cap(x.answers)
	case kindSlice:
		return len(x.answers) == 0 && len(f.body) > 0
	case kindReply:
		return len(x.answers) == 0 && (x.begun || bytes.HasSuffix(f.body, []byte("\r\n")))
	}
	return false
}

func (p *Parent) findExchange(id uint64) *exchange {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.mu.exchanges[id]
}

// Ask sends the result of AppendRequest, and returns the reply. Of a reply above SliceBytes, it returns only the last
// slice. It passes the earlier ones to relay, which should block until the next one is wanted. The request is canceled
// if relay fails or ctx ends.
func (p *Parent) Ask(ctx context.Context, request []byte, relay func(slice []byte) error) ([]byte, error) {
	x := &exchange{answers: make(chan frame, 2)}
	id := p.addExchange(x)
	defer p.removeExchange(id)
	if err := p.send(ctx, frame{kindRequest, id, request}); err != nil {
		return nil, err
	}
	reply, err := p.awaitReply(ctx, x, relay)
	if err != nil {
		go func() { _ = p.send(context.Background(), frame{kind: kindCancel, id: id}) }()
	}
	return reply, err
}

func (p *Parent) awaitReply(ctx context.Context, x *exchange, relay func(slice []byte) error) ([]byte, error) {
	for {
		f, err := p.awaitAnswer(ctx, x)
		switch {
		case err != nil:
			return nil, err
		case f.kind == kindReply:
			return f.body, nil
		case f.kind == kindAbort:
			return nil, ErrAborted
		}
		fetch := frame{kind: kindFetch, id: f.id}
		if err := relay(f.body); err != nil {
			return nil, err
		}
		_ = p.send(ctx, fetch) // awaitAnswer has the same errors
	}
}

func (p *Parent) awaitAnswer(ctx context.Context, x *exchange) (frame, error) {
	select {
	case f := <-x.answers:
		return f, nil
	case <-ctx.Done():
		return frame{}, context.Cause(ctx)
	case <-p.closed:
		if len(x.answers) == 0 {
			return frame{}, ErrClosed
		}
		return <-x.answers, nil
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
