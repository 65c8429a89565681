package indexerlink

import (
	"bufio"
	"encoding/binary"
	"io"
	"net"
	"sync"
)

// SliceBytes is the most of a reply that one frame carries.
const SliceBytes = 128 << 10

const readBufferBytes = 32 << 10

const headerBytes = 13

type kind byte

const (
	kindRequest kind = iota + 1
	kindFetch
	kindCancel
	kindReply
	kindSlice
	kindAbort
	kindStatus
	kindHold
)

type header struct {
	kind kind
	id   uint64
	size int // of the body
}

// framer reads and writes frames. One goroutine may read, and any may write.
type framer struct {
	conn    net.Conn
	in      *bufio.Reader
	writing sync.Mutex
}

func newFramer(conn net.Conn) *framer {
	return &framer{conn: conn, in: bufio.NewReaderSize(conn, readBufferBytes)}
}

func (f *framer) write(k kind, id uint64, body []byte) error {
	head := append(make([]byte, 0, headerBytes), byte(k))
	head = binary.LittleEndian.AppendUint64(head, id)
	head = binary.LittleEndian.AppendUint32(head, uint32(len(body)))
	frame := net.Buffers{head}
	if len(body) > 0 {
		frame = append(frame, body)
	}
	f.writing.Lock()
	defer f.writing.Unlock()
	_, err := frame.WriteTo(f.conn)
	return err
}

func (f *framer) readHeader() (header, error) {
	var b [headerBytes]byte
	if _, err := io.ReadFull(f.in, b[:]); err != nil {
		return header{}, err
	}
	return header{kind: kind(b[0]), id: binary.LittleEndian.Uint64(b[1:]), size: int(binary.LittleEndian.Uint32(b[9:]))}, nil
}

// readBody reads the body of a frame, unless it has more than limit bytes.
func (f *framer) readBody(h header, limit int) ([]byte, error) {
	if h.size > limit {
		return nil, errMalformed
	}
	body := make([]byte, h.size)
	_, err := io.ReadFull(f.in, body)
	return body, err
}
