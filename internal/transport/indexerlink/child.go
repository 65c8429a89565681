package indexerlink

import (
	"context"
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
	call := &Call{Request: request, child: c, id: h.id, fetched: make(chan struct{}, 1)}
	call.Context, call.cancel = context.WithCancel(ctx)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.mu.calls[h.id] = call
	return call, nil
}

// signalCall handles a fetch or a cancel.
func (c *Child) signalCall(h header) {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch call := c.mu.calls[h.id]; {
	case call == nil:
	case h.kind == kindFetch && len(call.fetched) == 0:
		call.fetched <- struct{}{}
	default:
		call.cancel()
		delete(c.mu.calls, h.id)
	}
}

func (c *Child) removeCall(id uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.mu.calls, id)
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
