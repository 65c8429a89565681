package integration

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/distributedstorage/ds/internal/sys/certs"
	"github.com/distributedstorage/ds/internal/test/difftest"
	"github.com/distributedstorage/ds/internal/test/require"
	"github.com/distributedstorage/ds/internal/test/testbed"
)

// TestTLS checks client certificates in several languages, encrypted links, and certificate reload without
// a restart.
func TestTLS(t *testing.T) {
	t.Parallel()
	dir, other := t.TempDir(), t.TempDir()
	in := func(name string) string { return filepath.Join(dir, name) }
	_, err := certs.Generate(dir, []string{"localhost", "127.0.0.1"})
	require.NoError(t, err)
	_, err = certs.Generate(other, []string{"localhost"})
	require.NoError(t, err)
	s := defineStore(t, testbed.Config{Dir: dir, Flags: []string{"--tls-port", "127.0.0.1:0",
		"--tls-cert-file", in(certs.CertFile), "--tls-key-file", in(certs.KeyFile), "--tls-ca-cert-file", in(certs.CAFile)}})
	for _, p := range s.Servers {
		p.Args = append(p.Args, "--tls-links")
	}
	require.NoError(t, s.Start(t.Context()))
	require.NoError(t, testbed.WaitConverged(t.Context(), s.client, time.Now(), convergeTimeout))
	line, err := s.Router.WaitForLog(t.Context(), "router serves")
	require.NoError(t, err)
	var at struct{ TLS string }
	require.NoError(t, json.Unmarshal([]byte(line), &at))

	config, err := certs.Client(in(certs.CAFile), in(certs.ClientFile), in(certs.ClientKey))
	require.NoError(t, err)
	db := redis.NewClient(&redis.Options{Addr: at.TLS, TLSConfig: config, MaxRetries: -1, ReadTimeout: waitTimeout})
	defer db.Close()
	large := strings.Repeat("0123456789", 300_000)
	require.NoError(t, db.Set(t.Context(), "large", large, 0).Err())
	if got, err := db.Get(t.Context(), "large").Result(); got != large || err != nil {
		t.Errorf("of %d bytes %d came back, %v", len(large), len(got), err)
	}
	if list := db.ClientList(t.Context()).Val(); !strings.Contains(list, "addr=127.0.0.1:") {
		t.Errorf("CLIENT LIST lacks the client's address: %s", list)
	}
	checkClientLibraries(t, at.TLS, dir)
	checkUntrustedClients(t, at.TLS, in(certs.CAFile), other)
	checkCertificateReload(t, at.TLS, dir, config)
	require.NoError(t, db.Set(t.Context(), "still", "here", 0).Err()) // on the existing connection
	require.NoError(t, s.Stop())
}

// Each of three routers accepts TLS clients, whether or not it leads.
func TestTLSOfThreeRouters(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	in := func(name string) string { return filepath.Join(dir, name) }
	_, err := certs.Generate(dir, []string{"127.0.0.1"})
	require.NoError(t, err)
	s := defineStore(t, testbed.Config{Dir: dir, Routers: 3, Flags: append(slices.Clone(timings), "--tls-links", "--tls-cert-file", in(certs.CertFile), "--tls-key-file", in(certs.KeyFile))})
	var clients []*redis.Client
	for _, p := range s.Routers {
		port := testbed.FreePort().String()
		p.Args = append([]string{"--tls-port", port}, p.Args...)
		config, err := certs.Client(in(certs.CAFile), "", "")
		require.NoError(t, err)
		db := redis.NewClient(&redis.Options{Addr: port, TLSConfig: config})
		defer db.Close()
		clients = append(clients, db)
	}
	require.NoError(t, s.Start(t.Context()))
	large := strings.Repeat("0123456789", 300_000)
	for n, db := range clients {
		require.NoError(t, testbed.Retry(t.Context(), waitTimeout, "it serves", func(ctx context.Context) error {
			return db.Set(ctx, fmt.Sprint("key", n), large, 0).Err()
		}))
	}
	for n, db := range clients {
		if got, err := db.Get(t.Context(), fmt.Sprint("key", (n+1)%len(clients))).Result(); got != large || err != nil {
			t.Errorf("through router %d %d bytes came back, %v", n, len(got), err)
		}
	}
	require.NoError(t, s.Stop())
}

// checkClientLibraries connects with redis-cli, Python and PHP, using a client certificate.
func checkClientLibraries(t *testing.T, address, dir string) {
	host, port, _ := net.SplitHostPort(address)
	python := `import redis,sys
r = redis.Redis(host=sys.argv[1], port=int(sys.argv[2]), ssl=True, ssl_ca_certs=sys.argv[3], ssl_certfile=sys.argv[4], ssl_keyfile=sys.argv[5])
print(r.set("k", "v"), r.get("k"))`
	php := `$r = new Redis(); $r->connect("tls://" . $argv[1], (int)$argv[2], 5, null, 0, 0, ["stream" => ["cafile" => $argv[3], "local_cert" => $argv[4], "local_pk" => $argv[5]]]); $r->set("k", "v"); echo $r->get("k");`
	files := []string{host, port, filepath.Join(dir, certs.CAFile), filepath.Join(dir, certs.ClientFile), filepath.Join(dir, certs.ClientKey)}
	for _, c := range [][]string{
		{difftest.Need(t, "redis-cli", "redis-tools"), "-h", host, "-p", port, "--tls", "--cacert", files[2], "--cert", files[3], "--key", files[4], "set", "k", "v"},
		append([]string{"/usr/bin/python3", "-c", python}, files...),
		append([]string{difftest.Need(t, "php", "php-cli"), "-r", php, "--"}, files...),
	} {
		if out, err := exec.Command(c[0], c[1:]...).CombinedOutput(); err != nil || !strings.Contains(string(out), "OK") && !strings.Contains(string(out), "v") {
			t.Errorf("%s: %v: %s", c[0], err, out)
		}
	}
}

// checkUntrustedClients checks that clients with no certificate, or one from another CA, are rejected.
func checkUntrustedClients(t *testing.T, address, ca, other string) {
	for name, cert := range map[string]string{"none": "", "foreign": other} {
		c, err := certs.Client(ca, "", "")
		require.NoError(t, err)
		if cert != "" {
			c, err = certs.Client(ca, filepath.Join(cert, certs.ClientFile), filepath.Join(cert, certs.ClientKey))
			require.NoError(t, err)
		}
		untrusted := redis.NewClient(&redis.Options{Addr: address, TLSConfig: c, MaxRetries: -1})
		if untrusted.Ping(t.Context()).Err() == nil {
			t.Errorf("a client with the certificate %q is served", name)
		}
		_ = untrusted.Close()
	}
}

// checkCertificateReload issues new certificates and waits until the router presents them.
func checkCertificateReload(t *testing.T, address, dir string, config *tls.Config) {
	file := filepath.Join(dir, certs.CertFile)
	before, err := os.ReadFile(file)
	require.NoError(t, err)
	_, err = certs.Generate(dir, []string{"renewed", "127.0.0.1"})
	require.NoError(t, err)
	if now, _ := os.ReadFile(file); string(now) == string(before) {
		t.Error("the certificate file did not change")
	}
	require.NoError(t, testbed.Until(t.Context(), waitTimeout, "the router presents the new certificate", func(context.Context) (bool, string) {
		conn, err := tls.Dial("tcp", address, config)
		require.NoError(t, err)
		defer conn.Close()
		name := conn.ConnectionState().PeerCertificates[0].DNSNames[0]
		return name == "renewed", name
	}))
}
