package member

import (
	"bufio"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"time"

	"github.com/cockroachdb/pebble/v2"
	pb "go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"github.com/distributedstorage/ds/internal/group"
	"github.com/distributedstorage/ds/internal/link"
)

const (
	dialTimeout  = time.Second
	proofTimeout = 2 * time.Second
	// silence is how long a member may say nothing.
	silence = 3 * time.Second
	// tellEvery is the time between two words on how the member is.
	tellEvery = 200 * time.Millisecond
	// retryMost is the longest pause between attempts to dial.
	retryMost = 200 * time.Millisecond
	// queued is how many frames wait for a member. Who takes none of so many is hung up on.
	queued = 4096
)

// peer is a connection to another member.
type peer struct {
	conn net.Conn // whose end is the connection's
	open net.Conn // the same, or what encrypts it
	out  chan frame
	over chan struct{} // closed at its end
}

func (p *peer) send(f frame) {
	select {
	case p.out <- f:
	default:
		p.conn.Close()
	}
}

// dial keeps a connection to a member that listens for this one.
func (m *Member) dial(n int) {
	for {
		if conn, err := net.DialTimeout("tcp", m.cfg.Addresses[n], dialTimeout); err == nil {
			m.meet(conn, n)
		}
		select {
		case <-m.stop:
			return
		case <-time.After(rand.N(retryMost)):
		}
	}
}

func (m *Member) accept() {
	for {
		conn, err := m.cfg.Listener.Accept()
		if err != nil {
			return // it was closed
		}
		m.tasks.Go(func() { m.meet(conn, anybody) })
	}
}

// keep notes a connection, so that TurnOff can close it.
func (m *Member) keep(conn net.Conn, open bool) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if open && !m.mu.silent {
		m.mu.conns[conn] = true
		return true
	}
	delete(m.mu.conns, conn)
	return false
}

// anybody is who was dialled if the other end has called.
const anybody = -1

// errNumber means that the routers disagree on who is who.
var errNumber = errors.New("give all three the same --routers, in the same order, and each its own --member")

// meet has a connection from its beginning to its end.
func (m *Member) meet(conn net.Conn, dialled int) {
	if !m.keep(conn, true) {
		conn.Close()
		return
	}
	err := m.talk(conn, dialled)
	m.keep(conn, false)
	if errors.Is(err, errTaken) {
		return
	}
	conn.Close()
	if errors.Is(err, link.ErrSecret) {
		m.cfg.Log.Warn("a router does not know the secret: give all three the same --secret-file", zap.Stringer("at", conn.RemoteAddr()))
	} else if errors.Is(err, errNumber) {
		m.cfg.Log.Error("a router has an unexpected number", zap.Stringer("at", conn.RemoteAddr()), zap.Error(err))
	}
}

func (m *Member) talk(conn net.Conn, dialled int) error {
	as := link.Caller
	if dialled == anybody {
		as = link.Called
	}
	open, err := m.open(conn, as)
	if err != nil {
		return err
	}
	if _, err := open.Write(helloFrame(*m.says.Load()).append(nil)); err != nil {
		return err
	}
	_ = conn.SetReadDeadline(time.Now().Add(silence))
	first, err := read(open) // and nothing behind it, which may be a client's
	if err != nil {
		return err
	}
	if first.kind == client && as == link.Called {
		return m.adopt(open, first)
	}
	h, err := decodeHello(first)
	if err != nil {
		return err
	}
	from := h.ID.Number()
	if from >= group.Members || from == m.cfg.Number || as == link.Caller && from != dialled {
		return fmt.Errorf("it says that it is router %d: %w", from, errNumber)
	}
	p := &peer{conn: conn, open: open, out: make(chan frame, queued), over: make(chan struct{})}
	defer close(p.over)
	m.tasks.Go(func() { p.write(m.cfg.Core.State) })
	m.post(event{group.Input{Kind: group.InHello, From: from, Hello: h}, p})
	err = m.listen(conn, bufio.NewReaderSize(open, 64<<10), from, p)
	m.post(event{group.Input{Kind: group.InDown, From: from}, p})
	m.cfg.Log.Info("the connection to a router has ended", zap.Int("router", from), zap.Error(err))
	return err
}

func (m *Member) open(conn net.Conn, as link.Side) (net.Conn, error) {
	if as == link.Called {
		return link.Accept(conn, as, m.cfg.Secret, proofTimeout)
	}
	return link.Open(conn, as, m.cfg.Secret, m.cfg.Encrypt, proofTimeout)
}

// listen takes frames until the connection's end.
func (m *Member) listen(conn net.Conn, in *bufio.Reader, from int, p *peer) error {
	var rows *gathering
	defer func() {
		if rows != nil {
			rows.end(errFrame)
		}
	}()
	for {
		_ = conn.SetReadDeadline(time.Now().Add(silence))
		f, err := read(in)
		if err != nil {
			return err
		}
		switch {
		case f.kind == message:
			msg, err := decodeMessage(f)
			if err != nil {
				return err
			}
			m.post(event{group.Input{Kind: group.InMessage, From: from, Message: msg}, p})
		case f.kind == alive:
			state, err := decodeState(f)
			if err != nil {
				return err
			}
			m.cfg.Core.Heard(from, state)
		case f.kind == refusal:
			m.post(event{group.Input{Kind: group.InRefused, From: from, Text: string(f.body)}, p})
		case f.kind == begins && rows == nil:
			msg, err := decodeMessage(f)
			if err != nil {
				return err
			}
			rows = m.gather(from, msg)
		case f.kind == row && rows != nil:
			rows.frames <- f
		case f.kind == ends && rows != nil:
			msg := rows.message
			err := rows.end(nil)
			if rows = nil; err != nil {
				return err
			}
			m.post(event{group.Input{Kind: group.InMessage, From: from, Message: msg}, p})
		default:
			return errFrame
		}
	}
}

// gathering is all rows of a member on their way to the disk.
type gathering struct {
	message *pb.Message
	frames  chan frame
	done    chan error
	cause   error // set before frames is closed: they did not all come
}

func (m *Member) gather(from int, msg *pb.Message) *gathering {
	g := &gathering{message: msg, frames: make(chan frame, 64), done: make(chan error, 1)}
	at := group.PositionOf(msg.GetSnapshot())
	m.tasks.Go(func() {
		err := m.cfg.Journal.Gather(from, &at, func() (key, value []byte, err error) {
			f, more := <-g.frames
			if !more {
				return nil, nil, g.cause
			}
			return decodeRow(f)
		})
		for range g.frames { // nobody waits for who has failed
		}
		g.done <- err
	})
	return g
}

func (g *gathering) end(cause error) error {
	g.cause = cause
	close(g.frames)
	return <-g.done
}

// send gives messages to those that are connected. The rows that go with one follow beside others.
func (m *Member) send(messages []*pb.Message) error {
	for _, msg := range messages {
		p := m.peers[group.ID(msg.GetTo()).Number()]
		if p == nil {
			continue
		}
		body, err := proto.Marshal(msg)
		if err != nil {
			return err
		}
		if msg.GetType() != pb.MsgSnap {
			p.send(frame{message, body})
			continue
		}
		rows, err := m.cfg.Journal.Copy()
		if err != nil {
			return err
		}
		p.send(frame{begins, body})
		m.tasks.Go(func() { p.copy(rows) })
	}
	return nil
}

// copy sends all rows. It ends early with the connection.
func (p *peer) copy(rows *pebble.Iterator) {
	defer rows.Close()
	give := func(f frame) bool {
		select {
		case p.out <- f:
			return true
		case <-p.over:
			return false
		}
	}
	for ok := rows.First(); ok; ok = rows.Next() {
		if !give(rowFrame(rows.Key(), rows.Value())) {
			return
		}
	}
	if rows.Error() != nil {
		p.conn.Close()
		return
	}
	give(frame{ends, nil})
}
