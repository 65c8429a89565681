package member

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"time"

	pb "go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/distributedstorage/ds/internal/group"
)

// frame is what members send each other: the length of the rest (4 bytes, little-endian), its kind,
// and a body. Rows travel between the other frames, so that no heartbeat waits for them.
type frame struct {
	kind byte
	body []byte
}

// The kinds of frames.
const (
	hello   byte = iota + 1 // who the sender is
	refusal                 // text: the receiver may take part in nothing
	message                 // of raft
	begins                  // likewise, and all rows come before it counts
	row                     // length of the key (4), key, value
	ends                    // of the rows
	alive                   // how the sender is: Seeking (8), Trouble
	client                  // Port: the caller is none, and what follows is a client's, as soon as the other end says taken
	taken                   // likewise
)

// longest is the most that a frame may have: a row has a key and a value as long as any.
const longest = 80 << 20

var (
	le       = binary.LittleEndian
	errFrame = errors.New("the other router sent what is no frame")
)

func (f frame) append(dst []byte) []byte {
	return append(append(le.AppendUint32(dst, uint32(len(f.body)+1)), f.kind), f.body...)
}

func read(r io.Reader) (frame, error) {
	var head [5]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return frame{}, err
	}
	n := le.Uint32(head[:])
	if n == 0 || n > longest {
		return frame{}, fmt.Errorf("%w: its length is %d", errFrame, n)
	}
	body := make([]byte, n-1)
	_, err := io.ReadFull(r, body)
	return frame{head[4], body}, err
}

func helloFrame(h group.Hello) frame {
	b := le.AppendUint64(nil, uint64(h.ID))
	for _, n := range []uint64{h.Starts, h.Random, uint64(h.Group), h.Last} {
		b = le.AppendUint64(b, n)
	}
	if h.Rows {
		return frame{hello, append(b, 1)}
	}
	return frame{hello, append(b, 0)}
}

func decodeHello(f frame) (h group.Hello, err error) {
	if f.kind != hello || len(f.body) != 5*8+1 {
		return h, fmt.Errorf("%w: it does not say who it is", errFrame)
	}
	b := f.body
	h.Life = group.Life{ID: group.ID(le.Uint64(b)), Starts: le.Uint64(b[8:]), Random: le.Uint64(b[16:])}
	h.Group, h.Last, h.Rows = group.ID(le.Uint64(b[24:])), le.Uint64(b[32:]), b[40] == 1
	return h, nil
}

func stateFrame(s State) frame {
	body := append(le.AppendUint64(nil, s.Seeking), 0)
	if s.Open {
		body[8] = 1
	}
	return frame{alive, append(body, s.Trouble...)}
}

func decodeState(f frame) (s State, err error) {
	if len(f.body) < 9 {
		return s, fmt.Errorf("%w: it does not say how it is", errFrame)
	}
	return State{Seeking: le.Uint64(f.body), Open: f.body[8] == 1, Trouble: string(f.body[9:])}, nil
}

func decodeMessage(f frame) (*pb.Message, error) {
	m := &pb.Message{}
	return m, proto.Unmarshal(f.body, m)
}

func rowFrame(key, value []byte) frame {
	return frame{row, append(append(le.AppendUint32(nil, uint32(len(key))), key...), value...)}
}

func decodeRow(f frame) (key, value []byte, err error) {
	if len(f.body) < 4 || uint64(le.Uint32(f.body)) > uint64(len(f.body)-4) {
		return nil, nil, fmt.Errorf("%w: a row is truncated", errFrame)
	}
	n := 4 + le.Uint32(f.body)
	return f.body[4:n], f.body[n:], nil
}

// write sends frames until the connection is over.
func (p *peer) write(state func() State) {
	defer p.conn.Close()
	w := bufio.NewWriterSize(p.open, 64<<10)
	every := time.NewTicker(tellEvery)
	defer every.Stop()
	var buf []byte
	for {
		var f frame
		select {
		case f = <-p.out:
		case <-every.C:
			f = stateFrame(state())
		case <-p.over:
			return
		}
		buf = f.append(buf[:0])
		if _, err := w.Write(buf); err != nil {
			return
		}
		if len(p.out) == 0 && w.Flush() != nil {
			return
		}
	}
}
