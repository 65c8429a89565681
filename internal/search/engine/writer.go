package engine

import (
	"math"
	"strconv"
)

// writer encodes a reply in RESP2 or RESP3.
type writer struct {
	b     []byte
	resp3 bool
}

func (w *writer) header(kind byte, n int) {
	w.b = strconv.AppendInt(append(w.b, kind), int64(n), 10)
	w.b = append(w.b, "\r\n"...)
}

func (w *writer) integer(n int) { w.header(':', n) }
func (w *writer) array(n int)   { w.header('*', n) }

// pairs begins a map, which RESP2 has as a flat array.
func (w *writer) pairs(n int) {
	if w.resp3 {
		w.header('%', n)
	} else {
		w.array(2 * n)
	}
}

// status appends a simple string, which must be one line.
func (w *writer) status(s string) {
	w.b = append(append(append(w.b, '+'), s...), "\r\n"...)
}

// label names the next value in RESP3 only.
func (w *writer) label(name string) {
	if w.resp3 {
		w.status(name)
	}
}

func (w *writer) bytes(b []byte) {
	w.header('$', len(b))
	w.b = append(append(w.b, b...), "\r\n"...)
}

// texts appends a bulk string for each argument.
func (w *writer) texts(list ...string) {
	for _, s := range list {
		w.bytes([]byte(s))
	}
}

func (w *writer) list(list []string) {
	w.array(len(list))
	w.texts(list...)
}

func (w *writer) double(f float64) {
	text := formatNumber(f, -1)
	if w.resp3 {
		w.b = append(append(append(w.b, ','), text...), "\r\n"...)
	} else {
		w.texts(text)
	}
}

func (w *writer) null() {
	if w.resp3 {
		w.b = append(w.b, "_\r\n"...)
	} else {
		w.header('$', -1)
	}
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
