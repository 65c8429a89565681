package tree

// Config holds the sizes and budgets of collections. None of them is part of the format.
type Config struct {
	// PageBytes is the size above which a node is split, and a small collection becomes paged. A leaf with a
	// single item may be larger.
	PageBytes int
	// SmallBytes is the size up to which a collection of at most maxFewItems stays small nevertheless. One
	// record is cheaper to read than a root and its leaves, and few items are cheap to index for each command.
	SmallBytes int
	// FlatBytes is the length above which a partial write cuts a string or a JSON document into pieces, which are
	// the items of a collection. 0 keeps each in one record.
	FlatBytes int
	// BufferBytes is the size at which an inner node flushes its buffer for a child. 0 disables buffers.
	BufferBytes int
	// A checkpoint starts when the record exceeds CheckpointBytes, or when more than CheckpointChanges
	// splices, changed nodes or replaced pages have accumulated. Every round writes the whole record, and a
	// new leader must read the changed nodes again. A patch counts as half a splice, because it is short and
	// seldom flushes a buffer.
	CheckpointBytes, CheckpointChanges int
	// MaxRecordBytes and MaxDirtyNodes are the limits at which writers wait for a checkpoint (backpressure).
	MaxRecordBytes, MaxDirtyNodes int
	// BatchBytes replaces MaxRecordBytes, if it is higher, outside long runs. So the commands of deep pipelines
	// share one write.
	BatchBytes int
	// BurstBytes does the same for a log of fewer than CheckpointChanges splices. So many long items share one
	// checkpoint.
	BurstBytes int
	// Work is the budget of one run, in the units of Reader.Charge.
	Work int
	// StreamBytes is the estimated size above which a range of items is sent to a client in slices.
	StreamBytes int
	// CacheBytes limits the memory of cached pages and trees.
	CacheBytes int
}

// DefaultConfig returns the production settings.
func DefaultConfig() Config {
	return Config{
		PageBytes: 4 << 10, BufferBytes: defaultBufferBytes, CheckpointBytes: 4 << 10, CheckpointChanges: 128,
		MaxRecordBytes: 32 << 10, MaxDirtyNodes: 1024, Work: 1 << 16, StreamBytes: 128 << 10, CacheBytes: 64 << 20,
		SmallBytes: 16 << 10, BatchBytes: 256 << 10, BurstBytes: 2 << 20, FlatBytes: 32 << 10,
	}
}

// LargeBytes returns the size above which pages and replies need a reservation of memory.
func (c *Config) LargeBytes() int { return c.StreamBytes / 4 }

// A piece of a paged string takes 1/piecesPerPage of a leaf, and at most maxPieceBytes, which fit into a buffer.
const piecesPerPage, maxPieceBytes = 32, 128

// PieceBytes returns the size of the new pieces of a paged string.
func (c *Config) PieceBytes() int { return min(max(c.PageBytes/piecesPerPage, 2), maxPieceBytes) }
