package migrate

import (
	"cmp"
	"strconv"

	"github.com/distributedstorage/ds/internal/datatools/respclient"
)

// A batch is limited in keys and in bytes. A single larger value forms a batch of its own.
const (
	batchKeys  = 1000
	batchBytes = 4 << 20
)

// batchLength returns how many of n items form the next batch: at least one.
func batchLength(n int, sizeOf func(i int) int64) int {
	bytes := int64(0)
	for i := range n {
		if bytes += sizeOf(i); i > 0 && bytes > batchBytes {
			return i
		}
	}
	return n
}

// addScan appends a SCAN. The empty cursor starts one.
func addScan(p *respclient.Pipeline, cursor string) {
	p.Add("SCAN", cmp.Or(cursor, "0"), "COUNT", strconv.Itoa(batchKeys))
}
