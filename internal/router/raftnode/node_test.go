package raftnode

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"go.uber.org/goleak"
	"go.uber.org/zap/zaptest"

	"github.com/distributedstorage/ds/internal/kv/placement"
	"github.com/distributedstorage/ds/internal/router/journal"
	"github.com/distributedstorage/ds/internal/router/raftcore"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// patience is how long a test waits for what must come; only a failing test gets there.
const patience = 30 * time.Second

// host is a router without a core.
type host struct {
	*Member // nil: it is off
	fs      vfs.FS
	journal *journal.Journal

	mu struct {
		sync.Mutex
		epoch, synced, beat uint64
		err                 error
	}
}

func (h *host) set(f func()) {
	h.mu.Lock()
	defer h.mu.Unlock()
	f()
}

func (h *host) Lead(epoch uint64)     { h.set(func() { h.mu.epoch = epoch }) }
func (h *host) Lose()                 { h.set(func() { h.mu.epoch = 0 }) }
func (h *host) Synced(step uint64)    { h.set(func() { h.mu.synced = step }) }
func (h *host) Confirmed(beat uint64) { h.set(func() { h.mu.beat = beat }) }
func (h *host) HandOver(int)          {}
func (h *host) Follow(int)            {}
func (h *host) Refused(string)        {}
func (h *host) Takes(Port) bool       { return false }
func (h *host) Take(net.Conn, Port)   {}
func (h *host) State() (s State)      { return s }
func (h *host) Heard(int, State)      {}
func (h *host) Fail(err error)        { h.set(func() { h.mu.err = err }) }

func (h *host) get(f func() uint64) uint64 {
	h.mu.Lock()
	defer h.mu.Unlock()
	return f()
}

func (h *host) leads() uint64 { return h.get(func() uint64 { return h.mu.epoch }) }

type quiet struct{ pebble.Logger }

func (quiet) Infof(string, ...any) {}

type trio struct {
	t         *testing.T
	hosts     [raftcore.Members]*host
	addresses [raftcore.Members]string
	n         uint64
	maker     *pebble.DB // of batches
	encrypt   bool
	clear     atomic.Bool // a connection was not encrypted
}

func newTrio(t *testing.T) *trio {
	x := &trio{t: t}
	for n := range x.hosts {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		x.must(err)
		x.addresses[n] = l.Addr().String()
		x.must(l.Close())
		x.hosts[n] = &host{fs: vfs.NewMem()}
	}
	var err error
	x.maker, err = pebble.Open("", &pebble.Options{FS: vfs.NewMem(), Logger: quiet{}})
	x.must(err)
	t.Cleanup(func() {
		x.must(x.maker.Close())
		for n := range x.hosts {
			x.stop(n)
		}
	})
	return x
}

func (x *trio) must(err error) {
	x.t.Helper()
	if err != nil {
		x.t.Fatal(err)
	}
}

func (x *trio) start(n int) {
	h := x.hosts[n]
	l, err := net.Listen("tcp", x.addresses[n])
	x.must(err)
	h.journal, err = journal.Open("j", journal.Options{Group: true, Geometry: placement.New(3, 1, 16), FS: h.fs})
	x.must(err)
	h.Member, err = New(Config{
		Number: n, Addresses: x.addresses, Listener: listener{l, &x.clear, new(atomic.Int32)}, Secret: []byte("known to all routers"), Encrypt: x.encrypt, Journal: h.journal, LogBytes: 1000, Log: zaptest.NewLogger(x.t), Core: h,
	}, rand.Uint64())
	x.must(err)
	h.Run()
}

// listener notes whether connections begin in the clear.
type listener struct {
	net.Listener
	clear *atomic.Bool
	calls *atomic.Int32
}

// Accept fails now and then, as it does without file descriptors.
func (l listener) Accept() (net.Conn, error) {
	if l.calls.Add(1)%4 == 1 {
		return nil, syscall.EMFILE
	}
	conn, err := l.Listener.Accept()
	return &heard{Conn: conn, clear: l.clear}, err
}

type heard struct {
	net.Conn
	clear *atomic.Bool
	begun bool
}

func (h *heard) Read(b []byte) (int, error) {
	n, err := h.Conn.Read(b)
	if !h.begun && n > 0 && b[0] != 0x16 { // what TLS begins with
		h.clear.Store(true)
	}
	h.begun = true
	return n, err
}

func (x *trio) stop(n int) {
	if h := x.hosts[n]; h.Member != nil {
		h.TurnOff()
		x.must(h.journal.Close())
		h.Member = nil
		h.Lose()
	}
}

func (x *trio) await(what string, holds func() bool) {
	x.t.Helper()
	poll := time.NewTicker(time.Millisecond)
	defer poll.Stop()
	for end := time.Now().Add(patience); !holds(); <-poll.C {
		if time.Now().After(end) {
			x.t.Fatalf("%s did not come about", what)
		}
	}
}

func (x *trio) leader() (lead *host) {
	x.t.Helper()
	x.await("a leader", func() bool {
		for _, h := range x.hosts {
			if epoch := h.leads(); epoch != 0 && (lead == nil || epoch > lead.leads()) {
				lead = h
			}
		}
		return lead != nil
	})
	return lead
}

// write sets a row, which two members then have on disk.
func (x *trio) write(key string) {
	x.t.Helper()
	x.commit(x.set(key))
}

// commit proposes a step and a ReadIndex round, again if the leader changes meanwhile.
func (x *trio) commit(step []byte) {
	x.t.Helper()
	for done := false; !done; {
		x.n++
		lead := x.leader()
		epoch := lead.leads()
		lead.Propose(epoch, x.n, step)
		lead.ReadIndex(epoch, x.n)
		x.await("a commit", func() bool {
			done = lead.get(func() uint64 { return min(lead.mu.synced, lead.mu.beat) }) == x.n
			return done || epoch == 0 || lead.leads() != epoch
		})
	}
}

// set is a step of a core that sets a row.
func (x *trio) set(key string) []byte {
	batch := x.maker.NewBatch()
	x.must(batch.Set(append([]byte{1}, key...), []byte("value"), nil))
	step := bytes.Clone(batch.Repr())
	x.must(batch.Close())
	return step
}

func (x *trio) awaitRows(count int) {
	x.t.Helper()
	for n, h := range x.hosts {
		x.await(fmt.Sprintf("%d rows on member %d", count, n), func() bool {
			rows := 0
			x.must(h.journal.Load(func(_, _ []byte) error { rows++; return nil }))
			return rows == count
		})
	}
}

// Routers find each other, and go on when one is gone. One whose volume was lost is given all rows.
func TestThreeMembers(t *testing.T) {
	for _, encrypt := range []bool{false, true} {
		t.Run(fmt.Sprint("encrypt=", encrypt), func(t *testing.T) {
			x := newTrio(t)
			x.encrypt = encrypt
			x.goOn()
			if x.clear.Load() == encrypt {
				t.Errorf("some are in the clear: %v", !encrypt)
			}
		})
	}
}

func (x *trio) goOn() {
	t := x.t
	for n := range x.hosts {
		x.start(n)
	}
	x.write("a")
	x.awaitRows(1)

	lost := 0
	for x.hosts[lost] != x.leader() {
		lost++
	}
	x.stop(lost)
	began := time.Now()
	x.leader()
	t.Logf("another one leads after %s", time.Since(began))
	for n := range 50 {
		x.write(fmt.Sprint("b", n))
	}
	x.hosts[lost].fs = vfs.NewMem()
	x.start(lost)
	x.awaitRows(51)
	x.write("c")
	x.awaitRows(52)
}

// Router 2 has stale addresses for the others, which therefore have to dial it.
func TestEitherEndDials(t *testing.T) {
	x := newTrio(t)
	x.start(0)
	x.start(1)
	stale, err := net.Listen("tcp", "127.0.0.1:0") // accepts nothing
	x.must(err)
	defer stale.Close()
	x.addresses[0], x.addresses[1] = stale.Addr().String(), stale.Addr().String()
	x.start(2)
	x.write("a")
	x.awaitRows(1)
}

// A snapshot with far more rows than any queue holds arrives while writes outrun the log's limit.
func TestLargeSnapshotUnderWrites(t *testing.T) {
	const rows, rowsPerStep = 50_000, 1000
	x := newTrio(t)
	for n := range x.hosts {
		x.start(n)
	}
	for first := 0; first < rows; first += rowsPerStep {
		batch := x.maker.NewBatch()
		for i := range rowsPerStep {
			x.must(batch.Set(fmt.Appendf([]byte{1}, "row %d", first+i), make([]byte, 200), nil))
		}
		x.commit(bytes.Clone(batch.Repr()))
		x.must(batch.Close())
	}
	wiped := (slices.Index(x.hosts[:], x.leader()) + 1) % raftcore.Members
	x.stop(wiped)
	x.hosts[wiped].fs = vfs.NewMem()
	x.start(wiped)
	x.await("the empty volume has its vote", func() bool {
		x.write("busy")
		return x.hosts[wiped].View().Votes
	})
	x.write("busy")
	x.awaitRows(rows + 1)
}
