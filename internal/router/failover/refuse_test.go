package failover

import (
	"crypto/tls"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/distributedstorage/ds/internal/ops/config"
	"github.com/distributedstorage/ds/internal/sys/certs"
	"github.com/distributedstorage/ds/internal/test/require"
	"github.com/distributedstorage/ds/internal/test/testbed"
)

// A router whose group has no leader replies with an error, with and without TLS.
func TestClientsGetErrorWithoutLeader(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	in := func(name string) string { return filepath.Join(dir, name) }
	require.Success(t)(certs.Generate(dir, []string{"127.0.0.1"}))
	secure, err := certs.Client(in(certs.CAFile), "", "")
	require.NoError(t, err)
	s := prepare(t)
	c := &s.cfg[1].Router
	c.TLSPort, c.TLS = testbed.FreePort().String(), certs.Files{Cert: in(certs.CertFile), Key: in(certs.KeyFile)}
	c.Core.AwayMillis = 10 // how long clients wait for a leader
	s.start(1)
	for address, encrypt := range map[string]*tls.Config{c.Clients: nil, c.TLSPort: secure} {
		client := redis.NewClient(&redis.Options{Addr: address, TLSConfig: encrypt, MaxRetries: -1, ReadTimeout: waitTimeout, DialTimeout: waitTimeout})
		require.Eventually(t, "a reply from "+address, func() bool {
			began := time.Now()
			err := client.Ping(t.Context()).Err()
			isRefusal := err != nil && strings.HasPrefix(err.Error(), "LOADING no router leads")
			if !isRefusal && time.Since(began) < refuseTimeout { // after that time the router may close the connection
				t.Fatalf("%s says %v", address, err)
			}
			return isRefusal
		})
		require.NoError(t, client.Close())
	}
}

// A client that is refused for lack of file descriptors does not keep the next one out.
func TestRefusedClientFreesItsSlot(t *testing.T) {
	t.Parallel()
	s := prepare(t)
	s.cfg[1].Router.Core.AwayMillis = 10
	s.start(1)
	routing := &s.routers[1].routing
	routing.Add(int32(config.MaxClientsByFileLimit() / 2))
	for _, want := range []string{"-ERR max number of clients", "-LOADING"} {
		if _, _, reply := s.command(1, "PING"); !strings.HasPrefix(reply, want) {
			t.Errorf("the reply is %q, want %s", reply, want)
		}
		routing.Add(-1)
	}
}
