package command

import (
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/rdb"
	"github.com/distributedstorage/ds/internal/kv/tree"
)

// This file has DUMP and RESTORE for a string or a Bloom filter whose plain payload exceeds Env.MaxValue. It may have
// Env.MaxString bytes, provided that its compressed payload is within Env.MaxValue.

// measureBits returns the length of a string or of a filter's bits, and 0 for any other type.
func (r *Record) measureBits(e *Env) int64 {
	switch {
	case r.Type == kv.TypeBloom:
		return int64(r.openFilter(e).Bytes())
	case r.isString():
		return int64(r.StringLength(e))
	}
	return 0
}

// encodeLongValue returns the payload of a string or a filter.
func (r *Record) encodeLongValue(e *Env) ([]byte, error) {
	e.Trees.RequireLongRun()
	written := 0
	pace := func(n int) {
		written += n
		e.chargeBytes(n)
		e.reserveReply(written)
	}
	if r.Type == kv.TypeBloom {
		return rdb.EncodeLongFilter(visitAll(r.openFilter(e).listChunks()), e.MaxValue, pace)
	}
	s := r.openString(e)
	return rdb.EncodeLongString(s.Len(), s.chunks(0, s.Len()), e.MaxValue, pace)
}

// readIntoPieces reads the string of a payload, one window at a time.
func readIntoPieces(value *rdb.Record, e *Env) (c *tree.Collection, err error) {
	length := int(value.Size)
	p := beginLongString(length, e)
	var window []byte
	for from := 0; from < length; from += len(window) {
		window, err = value.ReadPart(window, int64(min(p.windowBytes(), length-from)))
		if err != nil {
			return nil, err
		}
		p.appendWindow(window, from, length)
	}
	return p.c, nil
}
