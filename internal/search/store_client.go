package search

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/datatools/respclient"
	"github.com/distributedstorage/ds/internal/kv/fault"
	"github.com/distributedstorage/ds/internal/kv/tree"
	"github.com/distributedstorage/ds/internal/kv/wire"
	"github.com/distributedstorage/ds/internal/search/control"
	"github.com/distributedstorage/ds/internal/transport/respcodec"
)

const (
	// cursorRange is the number of cursors of DS HEADS, which ascend evenly.
	cursorRange = 1 << 46
	// stringEnd is the length of the line end that follows a bulk string.
	stringEnd = 2
)

var (
	errNotSent  = errors.New("the command was not sent")
	globEscaper = strings.NewReplacer(`\`, `\\`, "*", `\*`, "?", `\?`, "[", `\[`)
)

// storeClient implements store with the DS commands.
type storeClient struct {
	budget control.Budget
	pool   *connPool
	// These fields belong to takeCut.
	logConn *respclient.Conn // the store keeps one log of changes for each connection
	trees   *tree.Reader
}

// newStoreClient returns a client whose connections end with ctx.
func newStoreClient(ctx context.Context, e respclient.Endpoint, budget control.Budget) *storeClient {
	return &storeClient{
		budget: budget,
		pool:   newConnPool(ctx, e, budget.Connections),
		trees:  &tree.Reader{Cache: tree.NewCache(tree.DefaultConfig(), nil)},
	}
}

func (c *storeClient) read(ctx context.Context, keys []string, use func(int, reading) error) error {
	if len(keys) == 0 {
		return nil
	}
	p := new(respclient.Pipeline)
	for _, key := range keys {
		p.Add("DS", "DOCUMENT", key)
	}
	return c.pool.use(ctx, func(conn *respclient.Conn) error {
		return conn.Stream(p, func(i int, in *respcodec.Reader) error {
			r, err := readDocument(in, c.chooseSizeLimit(keys[i]))
			if err != nil {
				return err
			}
			return use(i, r)
		})
	})
}

// chooseSizeLimit exempts the definitions, without which not even FT.DROPINDEX works.
func (c *storeClient) chooseSizeLimit(key string) int64 {
	if key == command.IndexesKey {
		return max(c.budget.Document, respcodec.MaxBulkBytes)
	}
	return c.budget.Document
}

// readDocument reads a reply of DS DOCUMENT.
func readDocument(in *respcodec.Reader, maxBytes int64) (reading, error) {
	header, err := in.ReadHeader()
	switch {
	case err != nil || header.IsNull():
		return reading{}, err
	case header.IsError() && command.IsDocumentFailure(header.Text):
		return reading{err: &documentFailure{text: header.Text, mayHeal: header.HasCode(fault.Corrupt.Prefix())}}, nil
	case header.IsError():
		return reading{err: header.Err()}, nil
	case header.N > maxBytes:
		text := fmt.Sprintf("ERR the document has %d bytes, and --search-memory allows at most %d", header.N, maxBytes)
		return reading{err: &documentFailure{text: text}}, skipString(in, header)
	}
	body, err := readString(in, header)
	if err != nil {
		return reading{}, err
	}
	d := command.DecodeDocument(body)
	if d == nil {
		return reading{}, respcodec.ErrProtocol
	}
	return reading{document: d}, nil
}

// readString reads the body of a bulk string.
func readString(in *respcodec.Reader, header respcodec.Reply) ([]byte, error) {
	if header.Kind != '$' {
		return nil, respcodec.ErrProtocol
	}
	body := make([]byte, header.N+stringEnd)
	_, err := io.ReadFull(in, body)
	return body[:header.N], err
}

func skipString(in *respcodec.Reader, header respcodec.Reply) error {
	_, err := in.Discard(int(header.N + stringEnd))
	return err
}

func (c *storeClient) list(ctx context.Context, prefix string, cursor uint64) (p page, err error) {
	request := new(respclient.Pipeline).Add("DS", "HEADS", strconv.FormatUint(cursor, 10), globEscaper.Replace(prefix)+"*")
	err = c.pool.use(ctx, func(conn *respclient.Conn) error {
		var refusal error
		err := conn.Stream(request, func(_ int, in *respcodec.Reader) error {
			header, err := in.ReadHeader()
			if refusal = header.Err(); err == nil && refusal == nil {
				p, err = readPage(in)
			}
			return err
		})
		if err != nil {
			return err
		}
		return refusal
	})
	return p, err
}

// readPage reads the two items of a reply of DS HEADS.
func readPage(in *respcodec.Reader) (p page, err error) {
	cursor, err := in.ReadReply()
	if err != nil {
		return page{}, err
	}
	if p.next, err = strconv.ParseUint(cursor.Text, 10, 64); err != nil {
		return page{}, respcodec.ErrProtocol
	}
	p.progress = 1
	if p.next != 0 {
		p.progress = min(1, float64(p.next)/cursorRange)
	}
	array, err := in.ReadHeader()
	if err != nil {
		return page{}, err
	}
	p.entries = make([]entry, max(0, array.N))
	for i := range p.entries {
		if p.entries[i], err = readListedKey(in); err != nil {
			return page{}, err
		}
	}
	return p, nil
}

func readListedKey(in *respcodec.Reader) (entry, error) {
	header, err := in.ReadHeader()
	if err != nil {
		return entry{}, err
	}
	body, err := readString(in, header)
	if err != nil {
		return entry{}, err
	}
	var e wire.Entry
	if _, ok := wire.NextEntry(body, &e); !ok {
		return entry{}, respcodec.ErrProtocol
	}
	return entry{key: string(e.Key), head: e.Head}, nil
}

func (c *storeClient) write(ctx context.Context, words ...string) (n int64, err error) {
	sent := false
	err = c.pool.use(ctx, func(conn *respclient.Conn) error {
		// A connection that a failover has closed would make the outcome unknown without need.
		if _, err := conn.Call("PING"); err != nil {
			return err
		}
		sent = true
		reply, err := conn.Call(words...)
		n = reply.N
		return err
	})
	if err != nil && !sent {
		return 0, fmt.Errorf("%w: %w", errNotSent, err)
	}
	return n, err
}
