package encode

import "strconv"

// Header appends a type byte, a number and CRLF.
func Header(b []byte, kind byte, n int64) []byte {
	b = append(b, kind)
	b = strconv.AppendInt(b, n, 10)
	return append(b, '\r', '\n')
}

// Simple appends a simple string, which must be one line.
func Simple(b []byte, text string) []byte {
	b = append(b, '+')
	b = append(b, text...)
	return append(b, '\r', '\n')
}

// Error appends an error. text must start with the error prefix, such as "ERR". It may echo client
// input, so line breaks become spaces, as in Redis.
func Error(b []byte, text string) []byte {
	b = append(b, '-')
	for i := range len(text) {
		c := text[i]
		if c == '\r' || c == '\n' {
			c = ' '
		}
		b = append(b, c)
	}
	return append(b, '\r', '\n')
}

// Int appends an integer.
func Int(b []byte, n int64) []byte { return Header(b, ':', n) }

// Bool appends the integer 1 or 0.
func Bool(b []byte, v bool) []byte {
	if v {
		return append(b, ":1\r\n"...)
	}
	return append(b, ":0\r\n"...)
}

// BulkHeader appends the length of a bulk string. The caller must add its bytes and CRLF.
func BulkHeader(b []byte, n int) []byte {
	b = append(b, '$')
	b = strconv.AppendInt(b, int64(n), 10)
	return append(b, "\r\n"...)
}

// Bulk appends a bulk string.
func Bulk(b, v []byte) []byte {
	b = Header(b, '$', int64(len(v)))
	b = append(b, v...)
	return append(b, '\r', '\n')
}

// BulkString is Bulk for a string.
func BulkString(b []byte, v string) []byte {
	b = Header(b, '$', int64(len(v)))
	b = append(b, v...)
	return append(b, '\r', '\n')
}

// Null appends a null, which in RESP2 is a bulk string.
func Null(b []byte, resp3 bool) []byte {
	if resp3 {
		return append(b, "_\r\n"...)
	}
	return append(b, "$-1\r\n"...)
}

// NullArray appends a null, which in RESP2 is an array.
func NullArray(b []byte, resp3 bool) []byte {
	if resp3 {
		return append(b, "_\r\n"...)
	}
	return append(b, "*-1\r\n"...)
}

// Array starts an array of n elements.
func Array(b []byte, n int) []byte { return Header(b, '*', int64(n)) }

// Push starts a push message of n elements. In RESP2 it is an array.
func Push(b []byte, n int, resp3 bool) []byte {
	if resp3 {
		return Header(b, '>', int64(n))
	}
	return Array(b, n)
}

// Map starts a map of n pairs. In RESP2 it is a flat array.
func Map(b []byte, n int, resp3 bool) []byte {
	if resp3 {
		return Header(b, '%', int64(n))
	}
	return Header(b, '*', 2*int64(n))
}

// Set starts a set of n members. In RESP2 it is an array.
func Set(b []byte, n int, resp3 bool) []byte {
	if resp3 {
		return Header(b, '~', int64(n))
	}
	return Header(b, '*', int64(n))
}

// Text appends human-readable text. In RESP3 it is a verbatim string.
func Text(b, text []byte, resp3 bool) []byte {
	if !resp3 {
		return Bulk(b, text)
	}
	b = Header(b, '=', int64(len(text)+4))
	b = append(b, "txt:"...)
	b = append(b, text...)
	return append(b, '\r', '\n')
}

// Boolean appends a RESP3 boolean, or the integer 1 or 0 in RESP2.
func Boolean(b []byte, v, resp3 bool) []byte {
	switch {
	case resp3 && v:
		return append(b, "#t\r\n"...)
	case resp3:
		return append(b, "#f\r\n"...)
	}
	return Bool(b, v)
}

// Verbatim appends a verbatim string. text begins with its format, such as "txt:", which RESP2 omits.
func Verbatim(b []byte, text string, resp3 bool) []byte {
	if !resp3 {
		return BulkString(b, text[len("txt:"):])
	}
	return append(append(Header(b, '=', int64(len(text))), text...), '\r', '\n')
}

// Double appends a formatted floating-point number. In RESP2 it is a bulk string.
func Double(b []byte, text string, resp3 bool) []byte { return appendNumber(b, ',', text, resp3) }

// BigNumber appends a formatted integer of any size. In RESP2 it is a bulk string.
func BigNumber(b []byte, text string, resp3 bool) []byte { return appendNumber(b, '(', text, resp3) }

func appendNumber(b []byte, kind byte, text string, resp3 bool) []byte {
	if !resp3 {
		return BulkString(b, text)
	}
	return append(append(append(b, kind), text...), '\r', '\n')
}
