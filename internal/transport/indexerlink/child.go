package indexerlink

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"math"
	"net"
	"os"
	"sync"
)

// inheritedFile is the descriptor of the first of exec.Cmd.ExtraFiles.
const inheritedFile = 3

// Child is the indexer's end of the link.
type Child struct {
	frames *framer
	mu     struct {
		sync.Mutex
		calls map[uint64]*Call
	}
}

// Call is a request that awaits its reply.
type Call struct {
	Request
	// Context ends when the client has left, the link has failed, or Reply has returned.
	Context context.Context

	child   *Child
	id      uint64
	cancel  context.CancelFunc
	fetched chan struct{}
}

// Inherit returns the link of a process that a router has started as its indexer.
func Inherit() (*Child, error) {
	file := os.NewFile(inheritedFile, "indexer link")
	defer file.Close()
	conn, err := net.FileConn(file)
	if err != nil {
		return nil, fmt.Errorf("only a router can start the indexer: %w", err)
	}
	return NewChild(conn), nil
}

// NewChild returns the indexer's end of the link over conn.
func NewChild(conn net.Conn) *Child {
	c := &Child{frames: newFramer(conn)}
	c.mu.calls = map[uint64]*Call{}
	return c
}

// Serve passes each request to handle, which must not block. It returns when the link fails or is closed.
func (c *Child) Serve(handle func(*Call)) error {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	for {
		h, err := c.frames.readHeader()
		if err != nil {
			return err
		}
		if h.kind != kindRequest {
			c.signalCall(h)
			continue
		}
		call, err := c.readCall(ctx, h)
		if err != nil {
			return err
		}
		handle(call)
	}
}

func (c *Child) readCall(ctx context.Context, h header) (*Call, error) {
	body, err := c.frames.readBody(h, math.MaxInt32)
	if err != nil {
		return nil, err
	}
	request, err := ParseRequest(body)
	if err != nil {
		return nil, err
	}
	call := &Call{Request: request, child: c, id: h.id, fetched: make(chan struct{})}
	call.Context, call.cancel = context.WithCancel(ctx)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.mu.calls[h.id] = call
	return call, nil
}

// signalCall handles a fetch or a cancel. Either is the last frame that matters to its call.
func (c *Child) signalCall(h header) {
	call := c.removeCall(h.id)
	switch {
	case call == nil:
	case h.kind == kindFetch:
		close(call.fetched)
	default:
		call.cancel()
	}
}

func (c *Child) removeCall(id uint64) *Call {
	c.mu.Lock()
	defer c.mu.Unlock()
	call := c.mu.calls[id]
	delete(c.mu.calls, id)
	return call
}

// Report sends the indexer's status. The router replaces an indexer whose reports have ended.
func (c *Child) Report(s Status) error {
	body, err := json.Marshal(s)
	if err != nil {
		return err
	}
	return c.frames.write(kindStatus, 0, body)
}

// Close closes the link, which ends Serve.
func (c *Child) Close() error { return c.frames.conn.Close() }

// Reply sends one complete value in the request's protocol, which may be an error. Call it at most once. Above
// InlineReply, it blocks until the router has memory for the reply or the call's context ends. A failure of
// the link is reported by Serve.
func (c *Call) Reply(reply []byte) {
	defer c.cancel()
	defer c.child.removeCall(c.id)
	if len(reply) > InlineReply {
		_ = c.child.frames.write(kindOffer, c.id, binary.LittleEndian.AppendUint64(nil, uint64(len(reply))))
		select {
		case <-c.fetched:
		case <-c.Context.Done():
			return
		}
	}
	_ = c.child.frames.write(kindReply, c.id, reply)
}
