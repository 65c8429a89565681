package wire

// An Apply or ReadReply with a value longer than LargeValue is sent as chunks. Its body is cut into
// pieces of ChunkSize bytes, and each piece travels in a frame of its own. Other frames can go
// between them. Chunks have the ticket of the frame they belong to.

const (
	// ChunkSize is how many bytes of a body one chunk carries at most.
	ChunkSize = 64 << 10
	// chunkFixed is the length of a chunk's own fields: type, code, flags, zero, total, offset.
	chunkFixed = 4 + 4 + 4
	// ownAt is the position of a header byte that is always zero on the wire. The Splitter sets it
	// in frames that it has put together.
	ownAt = 15
)

// Piece says which frame a chunk belongs to, and which part of it the chunk carries.
type Piece struct {
	Type   Type // Apply or ReadReply
	Code   uint8
	Flags  uint8
	Total  uint32 // length of the whole body
	Offset uint32 // where this piece begins
}

// Chunker cuts one large frame into chunks. The zero value has nothing to cut.
type Chunker struct {
	head  []byte // the frame without its value: see AppendUnsealed
	value []byte
	at    int // bytes of the body that are cut already
}

// NewCutter cuts the frame that consists of head and value. head is what AppendUnsealed makes of
// the frame without its value. Neither may change until the last chunk is cut.
func NewCutter(head, value []byte) Chunker { return Chunker{head: head, value: value} }

// Left is how many bytes of the body are still to be cut.
func (c *Chunker) Left() int { return len(c.head) - min(len(c.head), HeaderSize) + len(c.value) - c.at }

// Begun reports whether a chunk was cut already.
func (c *Chunker) Begun() bool { return c.at > 0 }

// Ticket is the ticket of the frame.
func (c *Chunker) Ticket() uint64 { return le.Uint64(c.head[16:]) }

// AppendNext appends the next chunk to dst. Chunks have sequence numbers of their own, apart from
// other frames.
func (c *Chunker) AppendNext(dst []byte, seq uint32) []byte {
	body := c.head[HeaderSize:]
	n := min(c.Left(), ChunkSize)
	start := len(dst)
	dst = append(dst, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, byte(Chunk), 0, 0, 0)
	dst = append(dst, c.head[16:HeaderSize]...)
	dst = append(dst, c.head[12], c.head[13], c.head[14], 0)
	dst = le.AppendUint32(dst, uint32(len(body)+len(c.value)))
	dst = le.AppendUint32(dst, uint32(c.at))
	if c.at < len(body) {
		k := min(n, len(body)-c.at)
		dst = append(dst, body[c.at:c.at+k]...)
		c.at, n = c.at+k, n-k
	}
	from := c.at - len(body)
	dst = append(dst, c.value[from:from+n]...)
	c.at += n
	Seal(dst[start:], seq)
	return dst
}
