package command

import (
	"github.com/distributedstorage/ds/internal/kv/rdb"
	"github.com/distributedstorage/ds/internal/kv/tree"
)

// This file has DUMP and RESTORE for a string or a value of a SparseType whose plain payload exceeds Env.MaxValue. It
// may have Env.MaxString bytes, provided that its compressed payload is within Env.MaxValue.

// measureBits returns the length of a string or of a sparse value, and 0 for any other type.
func (r *Record) measureBits(e *Env) int64 {
	if sparse := dataTypes[r.Type].Sparse; sparse != nil {
		return sparse.Measure(r, e)
	}
	if r.isString() {
		return int64(r.StringLength(e))
	}
	return 0
}

// encodeLongValue returns the payload of a string or a sparse value.
func (r *Record) encodeLongValue(e *Env) ([]byte, error) {
	e.Trees.RequireLongRun()
	written := 0
	pace := func(n int) {
		written += n
		e.ChargeBytes(n)
		e.ReserveReply(written)
	}
	if sparse := dataTypes[r.Type].Sparse; sparse != nil {
		return sparse.Compress(visitAll(r.ListMembers(new(rdb.Record), e)), e.MaxValue, pace)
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
