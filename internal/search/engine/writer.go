package engine

import (
	"math"
	"strconv"

	"github.com/distributedstorage/ds/internal/transport/respcodec/encode"
)

// writer encodes a reply in RESP2 or RESP3.
type writer struct {
	b     []byte
	resp3 bool
}

func (w *writer) integer(n int)    { w.b = encode.Int(w.b, int64(n)) }
func (w *writer) array(n int)      { w.b = encode.Array(w.b, n) }
func (w *writer) pairs(n int)      { w.b = encode.Map(w.b, n, w.resp3) }
func (w *writer) status(s string)  { w.b = encode.Simple(w.b, s) }
func (w *writer) bytes(b []byte)   { w.b = encode.Bulk(w.b, b) }
func (w *writer) double(f float64) { w.b = encode.Double(w.b, formatNumber(f, -1), w.resp3) }
func (w *writer) null()            { w.b = encode.Null(w.b, w.resp3) }

// label names the next value in RESP3 only.
func (w *writer) label(name string) {
	if w.resp3 {
		w.status(name)
	}
}

// texts appends a bulk string for each argument.
func (w *writer) texts(list ...string) {
	for _, s := range list {
		w.b = encode.BulkString(w.b, s)
	}
}

func (w *writer) list(list []string) {
	w.array(len(list))
	w.texts(list...)
}

// formatNumber is C's %g with a number of digits. With -1, it uses as few as identify the number.
func formatNumber(f float64, digits int) string {
	switch {
	case math.IsInf(f, 1):
		return "inf"
	case math.IsInf(f, -1):
		return "-inf"
	}
	return strconv.FormatFloat(f, 'g', digits, 64)
}
