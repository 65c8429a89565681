package faultproxy

import (
	"bytes"
	"encoding/binary"
	"io"
	"net"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/distributedstorage/ds/internal/test/require"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// rig is a proxy with one connection, both ends of which the test controls.
type rig struct {
	*Proxy
	near, far net.Conn
}

func newRig(t *testing.T) *rig {
	t.Helper()
	l := require.Listen(t)
	p, err := New()
	require.NoError(t, err)
	t.Cleanup(p.Close)
	p.Upstream(l.Addr().String())
	near, err := net.Dial("tcp", p.Addr())
	require.NoError(t, err)
	t.Cleanup(func() { near.Close() })
	far, err := l.Accept()
	require.NoError(t, err)
	t.Cleanup(func() { far.Close() })
	r := &rig{p, near, far}
	r.until(t, func(made, _ int) bool { return made == 1 })
	return r
}

func (r *rig) send(t *testing.T, text string) {
	t.Helper()
	_, err := r.near.Write([]byte(text))
	require.NoError(t, err)
}

func (r *rig) expectData(t *testing.T, want string) {
	t.Helper()
	require.NoError(t, r.far.SetReadDeadline(time.Now().Add(10*time.Second)))
	got := make([]byte, len(want))
	if _, err := io.ReadFull(r.far, got); err != nil || string(got) != want {
		t.Fatalf("%q arrived (%v), want %q", got, err, want)
	}
}

func (r *rig) expectSilence(t *testing.T) {
	t.Helper()
	require.NoError(t, r.far.SetReadDeadline(time.Now().Add(50*time.Millisecond)))
	if n, err := r.far.Read(make([]byte, 1)); n > 0 || err == io.EOF {
		t.Fatalf("%d bytes arrived, error %v", n, err)
	}
}

func TestHoldIsLifted(t *testing.T) {
	r := newRig(t)
	r.send(t, "one")
	r.expectData(t, "one")
	r.Up(Rules{Hold: true})
	r.send(t, "two")
	r.near.Close() // EOF is held too
	r.expectSilence(t)
	r.Heal()
	r.expectData(t, "two")
	if _, err := r.far.Read(make([]byte, 1)); err != io.EOF {
		t.Fatalf("the end is %v", err)
	}
}

func TestDropIsOneWay(t *testing.T) {
	r := newRig(t)
	r.Up(Rules{Drop: true})
	r.send(t, "lost")
	r.expectSilence(t)
	_, err := r.far.Write([]byte("back"))
	require.NoError(t, err)
	got := make([]byte, 4)
	_, err = io.ReadFull(r.near, got)
	require.NoError(t, err)
	r.Heal()
	r.send(t, "found")
	r.expectData(t, "found")
}

func TestPiecesAndLatency(t *testing.T) {
	r := newRig(t)
	r.Up(Rules{Piece: 1, Latency: 30 * time.Millisecond, Rate: 10000})
	began := time.Now()
	r.send(t, "abc")
	r.expectData(t, "abc")
	if d := time.Since(began); d < 30*time.Millisecond {
		t.Errorf("it took %v", d)
	}
}

func TestResetInTheMiddle(t *testing.T) {
	r := newRig(t)
	r.Up(Rules{ResetAfter: 2})
	r.send(t, "abc")
	require.NoError(t, r.far.SetReadDeadline(time.Now().Add(10*time.Second)))
	if got, err := io.ReadAll(r.far); err == nil || len(got) > 2 {
		t.Errorf("%q arrived, error %v", got, err)
	}
	r.ended(t)
}

func (r *rig) ended(t *testing.T) {
	t.Helper()
	r.until(t, func(_, ended int) bool { return ended == 1 })
}

func (r *rig) until(t *testing.T, f func(made, ended int) bool) {
	t.Helper()
	require.Eventually(t, "the connection counts", func() bool { return f(r.Connections()) })
}

func TestFrozenHidesTheEnd(t *testing.T) {
	r := newRig(t)
	r.Freeze()
	r.send(t, "lost")
	r.near.Close()
	r.expectSilence(t)
	r.Cut()
	r.ended(t)
}

func TestRefuseAndCut(t *testing.T) {
	r := newRig(t)
	r.refuse(true)
	r.Cut()
	r.ended(t)
	conn, err := net.Dial("tcp", r.Addr())
	if err == nil {
		defer conn.Close()
		if _, err = conn.Read(make([]byte, 1)); err == nil {
			t.Error("a refused connection was served")
		}
	}
}

func TestFramesAreGivenWhole(t *testing.T) {
	r := newRig(t)
	r.Cut()
	r.ended(t)
	var frames [][]byte
	twice := func(frame []byte) []byte {
		frames = append(frames, frame)
		return append(frame, frame...)
	}
	l := require.Listen(t)
	r.Upstream(l.Addr().String())
	r.Up(Rules{Frames: twice})
	near, err := net.Dial("tcp", r.Addr())
	require.NoError(t, err)
	defer near.Close()
	far, err := l.Accept()
	require.NoError(t, err)
	defer far.Close()
	frame := append(binary.LittleEndian.AppendUint32(nil, 3), "abc"...)
	for _, b := range frame {
		_, err := near.Write([]byte{b})
		require.NoError(t, err)
	}
	got := make([]byte, 2*len(frame))
	_, err = io.ReadFull(far, got)
	require.NoError(t, err)
	if want := append(frame, frame...); !bytes.Equal(got, want) || len(frames) != 1 {
		t.Errorf("%q arrived, of %q", got, frames)
	}
}
