package search

import (
	"os"
	"sync/atomic"
)

// writebackBytes is how much the indexer writes to a file before it starts the writeback. Left to itself, the kernel
// writes hundreds of megabytes at once, as when the disk fills up, and the store's syncs wait behind them. A smaller
// value would write the pages of busy documents more often.
const writebackBytes = 8 << 20

// writebackPacer spreads the writeback of a file that is never synced. It is safe for concurrent use.
type writebackPacer struct{ written atomic.Int64 }

// noteWrite must follow each write to f.
func (p *writebackPacer) noteWrite(f *os.File, length int) {
	end := p.written.Add(int64(length))
	if start := end - int64(length); start/writebackBytes != end/writebackBytes {
		startWriteback(f)
	}
}
