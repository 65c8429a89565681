package replica_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/placement"
	"github.com/distributedstorage/ds/internal/kv/wire"
	"github.com/distributedstorage/ds/internal/server/replica"
	"github.com/distributedstorage/ds/internal/server/store/memstore"
	"github.com/distributedstorage/ds/internal/test/require"
)

var (
	geometry = placement.New(3, 1, 16)
	cluster  = kv.ID{1}
	journal  = kv.ID{2}
)

const number placement.Server = 1

// peer acts as the router in one session with a Replica on an in-memory store.
type peer struct {
	t         testing.TB
	store     *memstore.Store
	replica   *replica.Replica
	session   *replica.Session
	out       replica.Responses
	durable   replica.LSN
	requestID uint64
	seen      uint32 // sequence number of the latest frame from the server
	bytes     []byte // requests not handled yet
	batch     []int  // length of each request
}

func newPeer(t testing.TB, store *memstore.Store) *peer {
	p := &peer{t: t, store: store, replica: replica.New(replica.Config{Number: number, Zone: "rack-1"}, store)}
	p.begin()
	return p
}

func (p *peer) begin() {
	p.session, p.seen = p.replica.NewSession(), 0
	p.decode(p.session.AppendHello(nil))
}

func welcome() *wire.Session {
	return &wire.Session{Protocol: wire.ProtocolVersion, Geometry: geometry, Cluster: cluster,
		Journal: journal, JournalSequence: 7, Epoch: 4, ApplySequence: 100, Router: 1}
}

func (p *peer) welcome(w *wire.Session) error {
	_, err := p.session.HandleWelcome(wire.Append(nil, &wire.Frame{Type: wire.Welcome, Seq: 1, Session: w}), &p.out)
	return err
}

// admitted returns a peer whose handshake is done.
func admitted(t testing.TB) *peer {
	p := newPeer(t, memstore.New())
	require.NoError(t, p.welcome(welcome()))
	p.sync()
	return p
}

// send queues a request.
func (p *peer) send(f wire.Frame) *peer {
	p.requestID++
	f.RequestID = p.requestID
	before := len(p.bytes)
	p.bytes = wire.Append(p.bytes, &f)
	p.batch = append(p.batch, len(p.bytes)-before)
	return p
}

func (p *peer) frames() (all [][]byte) {
	rest := p.bytes
	for _, n := range p.batch {
		all, rest = append(all, rest[:n]), rest[n:]
	}
	p.bytes, p.batch = nil, nil
	return all
}

// handle processes all queued requests and returns the responses that need no sync.
func (p *peer) handle() string {
	p.t.Helper()
	frames := p.frames()
	if n, err := p.session.Handle(frames, p.durable, &p.out); n != len(frames) || err != nil {
		p.t.Fatalf("handled %d of %d: %v", n, len(frames), err)
	}
	return p.release()
}

// handleExpectingError processes all queued requests and returns the error that must result.
func (p *peer) handleExpectingError() error {
	p.t.Helper()
	frames := p.frames()
	_, err := p.session.Handle(frames, p.durable, &p.out)
	if err == nil {
		p.t.Fatal("no error")
	}
	return err
}

// sync syncs the store and returns the responses that this releases.
func (p *peer) sync() string { return p.syncTo(p.store.LSN()) }

func (p *peer) syncTo(lsn replica.LSN) string {
	var err error
	p.durable, err = p.store.SyncTo(lsn)
	require.NoError(p.t, err)
	return p.release()
}

func (p *peer) release() string {
	p.session.Queue.Add(&p.out)
	var lines []string
	for _, f := range p.decode(p.session.Queue.Release(p.durable, nil)) {
		lines = append(lines, formatResponse(&f))
	}
	return strings.Join(lines, "\n")
}

// decode reads frames and checks their sequence numbers, as a router does.
func (p *peer) decode(b []byte) (all []wire.Frame) {
	p.t.Helper()
	for len(b) > 0 {
		frame, err := wire.Split(b, p.seen+1)
		if err != nil || len(frame) == 0 {
			p.t.Fatalf("after frame %d: %v", p.seen, err)
		}
		p.seen++
		b = b[len(frame):]
		var f wire.Frame
		require.NoError(p.t, wire.Decode(frame, &f))
		all = append(all, f)
	}
	return all
}

// formatResponse describes a response in one line.
func formatResponse(f *wire.Frame) string {
	switch f.Type {
	case wire.Ready:
		return strings.TrimSpace(fmt.Sprintf("ready %d %s", f.Session.ApplySequence, f.Session.Zone))
	case wire.ApplyReply:
		line := fmt.Sprintf("%d apply outcome=%d v%d lsn=%d", f.RequestID, f.Code, f.Head.Version.Seq, f.Sequence)
		if f.Count > 0 {
			line += fmt.Sprintf(" and %d more", f.Count)
		}
		return line
	case wire.ReadReply:
		return fmt.Sprintf("%d read status=%d v%d %q", f.RequestID, f.Code, f.Head.Version.Seq, f.Value)
	case wire.HeartbeatReply:
		return fmt.Sprintf("%d heartbeat expired=%d lsn=%d", f.RequestID, f.Count, f.Sequence)
	case wire.FlushReply:
		return fmt.Sprintf("%d flush db%d v%d", f.RequestID, f.DB, f.Version.Seq)
	case wire.ProbeReply:
		return fmt.Sprintf("%d probe lsn=%d", f.RequestID, f.Sequence)
	case wire.DigestReply:
		return fmt.Sprintf("%d digest %d", f.RequestID, len(f.Value)/wire.DigestSize)
	case wire.ListReply, wire.VerifyReply:
		line := fmt.Sprintf("%d list more=%v", f.RequestID, f.More)
		if f.Type == wire.VerifyReply {
			line = fmt.Sprintf("%d verify more=%v values=%d", f.RequestID, f.More, f.Count)
		}
		var e wire.Entry
		for rest := f.Value; len(rest) > 0; {
			rest, _ = wire.NextEntry(rest, &e)
			line += fmt.Sprintf(" %d/%s", e.DB, e.Key)
		}
		return line
	}
	return fmt.Sprintf("type %d", f.Type)
}

var keyA, keyB = []byte("key-a"), []byte("key-b")

func set(key []byte, version uint64, value string) wire.Frame {
	return wire.Frame{Type: wire.Apply, Key: key, Value: []byte(value), Head: kv.Head{
		Version: kv.Version{Seq: version, Router: 1}, Kind: kv.Live, Length: uint32(len(value)),
		Checksum: kv.Checksum(kv.Live, 0, []byte(value)),
	}}
}

func get(key []byte) wire.Frame {
	return wire.Frame{Type: wire.Read, Code: wire.ReadFull, Key: key}
}

func head(key []byte) wire.Frame { return wire.Frame{Type: wire.Read, Code: wire.ReadHead, Key: key} }

func expect(t testing.TB, what, got, want string) {
	t.Helper()
	if want = strings.TrimSpace(strings.ReplaceAll(want, "\t", "")); got != want {
		t.Errorf("%s:\n%s\nwant:\n%s", what, got, want)
	}
}
