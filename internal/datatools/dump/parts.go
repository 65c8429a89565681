package dump

import (
	"bytes"
	"io"
	"strconv"

	"github.com/distributedstorage/ds/internal/kv"
)

// SplitIntoParts reads size bytes, and visits them in ascending parts of at most partBytes. It leaves out the zeros
// at both ends of each part, and so the parts that are zero. The last byte is always visited, because it determines the
// length. A part is valid until visit returns.
func SplitIntoParts(value io.Reader, size, partBytes int64, visit func(offset int64, part []byte) error) error {
	buf := make([]byte, min(size, partBytes))
	for offset := int64(0); offset < size; offset += partBytes {
		part := buf[:min(partBytes, size-offset)]
		if _, err := io.ReadFull(value, part); err != nil {
			return err
		}
		isLast := offset+partBytes >= size
		from, to := countLeadingZeros(part), len(part)
		switch {
		case isLast:
			from = min(from, to-1)
		case from == to:
			continue
		default:
			to = len(bytes.TrimRight(part, "\x00"))
		}
		if err := visit(offset+int64(from), part[from:to]); err != nil {
			return err
		}
	}
	return nil
}

func countLeadingZeros(b []byte) int {
	var zeros [256]byte
	rest := b
	for bytes.HasPrefix(rest, zeros[:]) {
		rest = rest[len(zeros):]
	}
	return len(b) - len(bytes.TrimLeft(rest, "\x00"))
}

// SplitString is SplitIntoCommands for a string, whose members are its bytes. The key must be absent or empty.
func SplitString(key string, value io.Reader, size int64, limit Limit, send func(words []string, members int) error) error {
	var length int64
	return SplitIntoParts(value, size, limit.Bytes, func(offset int64, part []byte) error {
		growth := offset + int64(len(part)) - length
		length += growth
		return send([]string{"SETRANGE", key, strconv.FormatInt(offset, 10), string(part)}, int(growth))
	})
}

// SplitValue calls SplitString or SplitIntoCommands for a record.
func SplitValue(r *Record, limit Limit, send func(words []string, members int) error) error {
	if r.Type == kv.TypeString {
		return SplitString(string(r.Key), r.Value, r.Size, limit, send)
	}
	return SplitIntoCommands(r.Type, string(r.Key), r.Members, limit, send)
}
