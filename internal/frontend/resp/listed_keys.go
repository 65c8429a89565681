package resp

import (
	"bytes"
	"slices"

	"github.com/distributedstorage/ds/internal/command/spec"
)

// listedKeys holds the keys of a listing in chunks, so that a long reply is copied neither as it grows nor when it
// is sent.
type listedKeys struct {
	chunks []keyChunk
	count  int
	bytes  int // of the encoded keys
}

// keyChunk has at least one key.
type keyChunk struct {
	encoded  []byte // bulk strings
	expiries []int64
}

const keyChunkBytes = 256 << 10

func (l *listedKeys) add(key []byte, expiry int64) {
	switch last := len(l.chunks) - 1; {
	case last < 0:
		l.chunks = append(l.chunks, keyChunk{})
	case len(l.chunks[last].encoded)+len(key)+len("$65536\r\n\r\n") > keyChunkBytes:
		l.chunks = append(l.chunks, keyChunk{encoded: make([]byte, 0, keyChunkBytes)})
	}
	l.addToChunk(&l.chunks[len(l.chunks)-1], key, expiry)
}

func (l *listedKeys) addToChunk(c *keyChunk, key []byte, expiry int64) {
	before := len(c.encoded)
	c.encoded, c.expiries = appendBulk(c.encoded, key), append(c.expiries, expiry)
	l.bytes += len(c.encoded) - before
	l.count++
}

// retain removes the keys for which keeps returns false.
func (l *listedKeys) retain(keeps func(key []byte, expiry int64) bool) {
	l.count, l.bytes = 0, 0
	for i, old := range l.chunks {
		l.chunks[i] = keyChunk{old.encoded[:0], old.expiries[:0]}
		for _, expiry := range old.expiries {
			key, size := parseBulk(old.encoded)
			old.encoded = old.encoded[size:]
			if keeps(key, expiry) {
				l.addToChunk(&l.chunks[i], key, expiry)
			}
		}
	}
	l.chunks = slices.DeleteFunc(l.chunks, func(c keyChunk) bool { return len(c.encoded) == 0 })
}

// appendReply appends the array of the keys to b. Unless it is nil, q is the queue whose output b is, and gets the long
// chunks without a copy.
func (l *listedKeys) appendReply(b []byte, q *replyQueue) []byte {
	b = appendArray(b, l.count)
	for _, c := range l.chunks {
		if q == nil || len(c.encoded) <= maxIdleBuffer {
			b = append(b, c.encoded...)
			continue
		}
		q.out = b
		q.shareEncoded(c.encoded)
		b = q.out
	}
	return b
}

// parseBulk is the inverse of appendBulk. It returns the first string of b, and the size of its encoding.
func parseBulk(b []byte) (value []byte, size int) {
	start := bytes.IndexByte(b, '\n') + 1
	length, _ := spec.ParseInt(b[1 : start-2])
	end := start + int(length)
	return b[start:end], end + 2
}
