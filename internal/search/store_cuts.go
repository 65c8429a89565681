package search

import (
	"bytes"
	"context"
	"strconv"

	"github.com/distributedstorage/ds/internal/command"
	_ "github.com/distributedstorage/ds/internal/command/types" // for Record.Document
	"github.com/distributedstorage/ds/internal/datatools/respclient"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/changes"
	"github.com/distributedstorage/ds/internal/kv/tree"
	"github.com/distributedstorage/ds/internal/kv/wire"
	"github.com/distributedstorage/ds/internal/transport/respcodec"
)

// cutReply collects the replies of the commands for one cut.
type cutReply struct {
	sealed  bool    // the transaction with the busy keys has succeeded
	busy    []entry // the documents that it has read
	body    []byte  // of DS CHANGES
	refusal error
}

func (c *storeClient) takeCut(_ context.Context, r cutRequest) (batch, error) {
	if c.logConn == nil {
		conn, err := c.pool.dial()
		if err != nil {
			return batch{}, err
		}
		c.logConn = conn
	}
	reply, err := c.exchangeCut(r)
	if err == nil && reply.refusal != nil {
		return batch{}, reply.refusal // the store keeps the log, or reports a break
	}
	var b batch
	if err == nil {
		b, err = c.decodeBatch(reply)
	}
	if err != nil {
		_ = c.logConn.Close()
		c.logConn = nil // the first batch of a connection is broken
		return batch{}, err
	}
	b.sealFailed = len(r.busy) > 0 && !reply.sealed
	return b, nil
}

// exchangeCut sends DS CHANGES. Before it, a transaction reads the busy keys and places the cut, if there are any.
func (c *storeClient) exchangeCut(r cutRequest) (reply cutReply, err error) {
	p := new(respclient.Pipeline)
	if len(r.busy) > 0 {
		p.Add("MULTI")
		for _, key := range r.busy {
			p.Add("DS", "DOCUMENT", key)
		}
		p.Add("DS", "SEAL").Add("EXEC")
	}
	p.Add(append([]string{"DS", "CHANGES", strconv.FormatInt(r.expiry, 10)}, r.prefixes...)...)
	err = c.logConn.Stream(p, func(i int, in *respcodec.Reader) error {
		switch i {
		case p.Len() - 1:
			return reply.readChanges(in, c.budget.Batch)
		case p.Len() - 2:
			return reply.readTransaction(in, r.busy, c.budget.Document)
		}
		_, err := in.ReadReply()
		return err
	})
	return reply, err
}

// readTransaction reads the reply of EXEC. It keeps documents up to a total of room bytes.
func (r *cutReply) readTransaction(in *respcodec.Reader, keys []string, room int64) error {
	header, err := in.ReadHeader()
	if err != nil || header.Kind != '*' {
		return err
	}
	if header.N != int64(len(keys)+1) {
		return respcodec.ErrProtocol
	}
	for _, key := range keys {
		found, err := readDocument(in, room)
		if err != nil {
			return err
		}
		if d := found.document; d != nil && d.Head.Version.Seq != 0 {
			r.busy = append(r.busy, entry{key: key, head: d.Head, document: d})
			room -= int64(len(d.Content))
		}
	}
	seal, err := in.ReadReply()
	r.sealed = !seal.IsError()
	return err
}

func (r *cutReply) readChanges(in *respcodec.Reader, maxBytes int64) error {
	header, err := in.ReadHeader()
	switch {
	case err != nil:
		return err
	case header.IsError():
		r.refusal = header.Err()
		return nil
	case header.N > maxBytes:
		return respclient.Transientf("%d bytes of changes are too many for --search-memory", header.N)
	}
	r.body, err = readString(in, header)
	return err
}

func (c *storeClient) decodeBatch(reply cutReply) (batch, error) {
	encoded, err := changes.DecodeBatch(reply.body)
	if err != nil {
		return batch{}, err
	}
	b := batch{now: encoded.Now, broken: encoded.Broken, stale: encoded.Sealed && !reply.sealed}
	for rest := encoded.Entries; len(rest) > 0; {
		var e wire.Entry
		var value []byte
		var ok bool
		if value, rest, ok = changes.NextChange(rest, &e); !ok {
			return batch{}, changes.ErrMalformed
		}
		b.loggedBytes += int64(e.Head.Length)
		b.entries = append(b.entries, entry{key: string(e.Key), head: e.Head, document: c.decodeRecord(e.Head, value, b.now)})
	}
	if encoded.Sealed && reply.sealed {
		b.entries = append(b.entries, reply.busy...)
	}
	return b, nil
}

// decodeRecord returns the document of a value from the log, or nil if there is none.
func (c *storeClient) decodeRecord(h kv.Head, value []byte, now int64) *command.Document {
	if len(value) == 0 || !h.LiveAt(now) {
		return nil
	}
	var r command.Record
	r.Begin(&h, bytes.Clone(value)) // the document must not keep the whole batch alive
	c.trees.Begin()
	defer c.trees.Cache.Evict(tree.Of(value)) // a large document without pages would stay there
	return r.Document(&command.Env{Now: now, Trees: c.trees})
}
