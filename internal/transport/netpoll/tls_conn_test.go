package netpoll

import (
	"bytes"
	"crypto/tls"
	"io"
	"math/rand/v2"
	"net/http/httptest"
	"sync"
	"testing"

	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/test/require"
)

// certificate returns httptest's server certificate.
var certificate = sync.OnceValue(func() tls.Certificate {
	s := httptest.NewTLSServer(nil)
	defer s.Close()
	return s.TLS.Certificates[0]
})

// tlsPair is pair with TLS. The client sends first directly after its handshake.
func tlsPair(t *testing.T, l *Loop, first string) (*Socket, *tls.Conn) {
	t.Helper()
	near, far := connect(t)
	client := tls.Client(far, &tls.Config{InsecureSkipVerify: true})
	sent := make(chan error)
	go func() {
		_, err := client.Write([]byte(first))
		sent <- err
	}()
	server := tls.Server(NewTLSTransport(near), &tls.Config{Certificates: []tls.Certificate{certificate()}})
	require.NoError(t, server.Handshake())
	require.NoError(t, <-sent)
	s, err := l.Register(server)
	require.NoError(t, err)
	t.Cleanup(func() { s.Close() })
	return s, client
}

// forwarder is a handler that sends the data it reads to a channel.
type forwarder struct {
	*Socket
	received chan []byte
	ended    bool
}

func (p *forwarder) Gather(_ *Batch, in Input) {
	if len(in.Bytes) > 0 {
		p.received <- bytes.Clone(in.Bytes)
	}
	p.ended = p.ended || in.Err != nil
}

func (p *forwarder) NextAction(*WriteBatch) Action {
	if p.ended {
		close(p.received)
		return End
	}
	return Read
}

// Data arrives intact and in order in both directions over TLS, for any write sizes. Both ends send
// close_notify.
func TestTLS(t *testing.T) {
	l := run(t, func([]step.Input) {})
	var clients sync.WaitGroup
	for i := range 8 {
		s, client := tlsPair(t, l, "first")
		p := &forwarder{Socket: s, received: make(chan []byte, 1000)}
		s.Serve(p, false)
		go func() {
			for b := range p.received {
				if _, err := s.Write(b); err != nil {
					t.Error(err)
				}
			}
			s.Close()
		}()
		clients.Go(func() {
			r := rand.New(rand.NewPCG(1, uint64(i)))
			all := make([]byte, 1<<20)
			for i := range all {
				all[i] = byte(r.Uint32())
			}
			go func() {
				for rest := all; len(rest) > 0; {
					n := min(len(rest), 1+r.IntN(1<<(5+r.IntN(12))))
					if _, err := client.Write(rest[:n]); err != nil {
						t.Error(err)
						return
					}
					rest = rest[n:]
				}
				_ = client.CloseWrite()
			}()
			got, err := io.ReadAll(client)
			if err != nil || !bytes.Equal(got, append([]byte("first"), all...)) {
				t.Errorf("client %d got %d bytes, which are not what it had said; %v", i, len(got), err)
			}
		})
	}
	clients.Wait()
}
