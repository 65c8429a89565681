package respcodec

import "github.com/distributedstorage/ds/internal/transport/respcodec/encode"

// AppendCommand appends a command in RESP.
func AppendCommand(b []byte, words ...string) []byte {
	return AppendBulks(AppendHeader(b, '*', int64(len(words))), words...)
}

// AppendBulks appends each word as a bulk string.
func AppendBulks(b []byte, words ...string) []byte {
	for _, word := range words {
		b = encode.BulkString(b, word)
	}
	return b
}

// AppendHeader appends the line that begins an array or a bulk string of length n.
func AppendHeader(b []byte, kind byte, n int64) []byte {
	return encode.Header(b, kind, n)
}
