package payload

import (
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"strconv"
	"strings"
)

// ID returns the ID of a client's n-th write. IDs are unique within a run.
func ID(client int32, n int) string { return fmt.Sprintf("w%d.%d", client, n) }

// Make returns a value of at least size bytes: the ID, padding derived from it, and a checksum.
func Make(id string, size int) string {
	var b strings.Builder
	b.Grow(size + 8)
	b.WriteString(id)
	b.WriteByte(':')
	rng := rand.New(rand.NewPCG(uint64(crc32.ChecksumIEEE([]byte(id))), 1))
	for b.Len() < size {
		b.WriteString(strconv.FormatUint(rng.Uint64(), 36))
	}
	return b.String() + fmt.Sprintf(":%08x", crc32.ChecksumIEEE([]byte(b.String())))
}

// Read returns the ID of a value. For a corrupt or foreign value, it returns a description that differs
// from all IDs and identifies the content.
func Read(value string) string {
	body, sum, ok := cutLast(value)
	if ok && fmt.Sprintf("%08x", crc32.ChecksumIEEE([]byte(body))) == sum {
		id, _, _ := strings.Cut(body, ":")
		return id
	}
	return fmt.Sprintf("no value of a client: %d bytes %08x %.24q", len(value), crc32.ChecksumIEEE([]byte(value)), value)
}

func cutLast(value string) (body, sum string, ok bool) {
	i := strings.LastIndexByte(value, ':')
	if i < 0 {
		return "", "", false
	}
	return value[:i], value[i+1:], true
}
