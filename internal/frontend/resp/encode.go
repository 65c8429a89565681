package resp

import (
	"strconv"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/kv/fault"
)

func appendLine(b []byte, kind byte, n int64) []byte {
	b = append(b, kind)
	b = strconv.AppendInt(b, n, 10)
	return append(b, '\r', '\n')
}

func appendSimple(b []byte, text string) []byte {
	b = append(b, '+')
	b = append(b, text...)
	return append(b, '\r', '\n')
}

// appendError writes an error. The text must begin with the error's prefix, such as "ERR". It may
// repeat what the client sent, so line ends in it become spaces, as in Redis.
func appendError(b []byte, text string) []byte {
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

func appendFault(b []byte, k fault.Kind) []byte { return appendError(b, k.Text()) }

func appendInt(b []byte, n int64) []byte { return appendLine(b, ':', n) }

func appendBool(b []byte, v bool) []byte {
	if v {
		return append(b, ":1\r\n"...)
	}
	return append(b, ":0\r\n"...)
}

// appendBulkHead writes the length of a bulk string. Its bytes and line end follow separately.
func appendBulkHead(b []byte, n int) []byte {
	b = append(b, '$')
	b = strconv.AppendInt(b, int64(n), 10)
	return append(b, "\r\n"...)
}

func appendBulk(b, v []byte) []byte {
	b = appendLine(b, '$', int64(len(v)))
	b = append(b, v...)
	return append(b, '\r', '\n')
}

func appendBulkString(b []byte, v string) []byte {
	b = appendLine(b, '$', int64(len(v)))
	b = append(b, v...)
	return append(b, '\r', '\n')
}

func appendNull(b []byte, resp3 bool) []byte {
	if resp3 {
		return append(b, "_\r\n"...)
	}
	return append(b, "$-1\r\n"...)
}

func appendArray(b []byte, n int) []byte { return appendLine(b, '*', int64(n)) }

// appendStrings writes an array of strings.
func appendStrings(b []byte, list []string) []byte {
	b = appendArray(b, len(list))
	for _, s := range list {
		b = appendBulkString(b, s)
	}
	return b
}

// appendPush begins a message of n parts that is no answer. In RESP2 that is an array.
func appendPush(b []byte, n int, resp3 bool) []byte {
	if resp3 {
		return appendLine(b, '>', int64(n))
	}
	return appendArray(b, n)
}

// appendMap begins a map of n pairs. In RESP2 that is a flat array.
func appendMap(b []byte, n int, resp3 bool) []byte {
	if resp3 {
		return appendLine(b, '%', int64(n))
	}
	return appendLine(b, '*', 2*int64(n))
}

// appendSet begins a set of n members. In RESP2 that is an array.
func appendSet(b []byte, n int, resp3 bool) []byte {
	if resp3 {
		return appendLine(b, '~', int64(n))
	}
	return appendLine(b, '*', int64(n))
}

// appendText writes text for people to read. In RESP3 that is a verbatim string.
func appendText(b, text []byte, resp3 bool) []byte {
	if !resp3 {
		return appendBulk(b, text)
	}
	b = appendLine(b, '=', int64(len(text)+4))
	b = append(b, "txt:"...)
	b = append(b, text...)
	return append(b, '\r', '\n')
}

// appendBoolean writes a truth value. RESP2 has 1 and 0 in its place.
func appendBoolean(b []byte, v, resp3 bool) []byte {
	switch {
	case resp3 && v:
		return append(b, "#t\r\n"...)
	case resp3:
		return append(b, "#f\r\n"...)
	}
	return appendBool(b, v)
}

// appendTyped writes a text that has a type of its own in RESP3. In RESP2 it is a plain string.
func appendTyped(b []byte, k command.Kind, text string, resp3 bool) []byte {
	switch {
	case k == command.Verbatim && resp3:
		return append(append(appendLine(b, '=', int64(len(text))), text...), "\r\n"...)
	case k == command.Verbatim:
		return appendBulkString(b, text[4:])
	case !resp3:
		return appendBulkString(b, text)
	case k == command.Double:
		b = append(b, ',')
	default:
		b = append(b, '(')
	}
	return append(append(b, text...), "\r\n"...)
}

// appendReply writes a command's reply in the client's protocol version.
func appendReply(b []byte, r *command.Reply, resp3 bool) []byte {
	switch r.Kind {
	case command.OK:
		return append(b, "+OK\r\n"...)
	case command.Nil:
		return appendNull(b, resp3)
	case command.Int:
		return appendInt(b, r.N)
	case command.Word:
		return appendSimple(b, r.Text+string(r.Bytes))
	case command.Error:
		return appendError(b, r.Text+string(r.Bytes))
	case command.Array:
		return appendReplies(appendArray(b, int(r.N)), r.Bytes, resp3)
	case command.Map:
		return appendReplies(appendMap(b, int(r.N), resp3), r.Bytes, resp3)
	case command.Members:
		return appendReplies(appendSet(b, int(r.N), resp3), r.Bytes, resp3)
	case command.Bool:
		return appendBoolean(b, r.N == 1, resp3)
	case command.Double, command.BigNumber, command.Verbatim:
		return appendTyped(b, r.Kind, r.Text+string(r.Bytes), resp3)
	}
	return appendBulk(b, r.Bytes)
}

func appendReplies(b, body []byte, resp3 bool) []byte {
	for len(body) > 0 {
		var one command.Reply
		one, body = command.Next(body)
		b = appendReply(b, &one, resp3)
	}
	return b
}
