package integration

import (
	"context"
	"crypto/ed25519"
	"crypto/x509"
	"encoding/pem"
	"math/big"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/distributedstorage/ds/internal/test/require"
	"github.com/distributedstorage/ds/internal/test/testbed"
)

// writeExpiredCertificate returns a file with an expired certificate and its key.
func writeExpiredCertificate(t *testing.T) string {
	t.Helper()
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	template := &x509.Certificate{SerialNumber: big.NewInt(1), NotAfter: time.Now().Add(-time.Hour)}
	cert, err := x509.CreateCertificate(nil, template, template, key.Public(), key)
	require.NoError(t, err)
	private, err := x509.MarshalPKCS8PrivateKey(key)
	require.NoError(t, err)
	file := filepath.Join(t.TempDir(), "expired.pem")
	require.NoError(t, os.WriteFile(file, append(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert}),
		pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private})...), 0o600))
	return file
}

// An expired certificate fails /healthz, but not the probes that restart a router or take it out of
// service.
func TestExpiredCertificateIsReported(t *testing.T) {
	t.Parallel()
	file := writeExpiredCertificate(t)
	flags := []string{"--tls-port", "127.0.0.1:0", "--tls-cert-file", file, "--tls-key-file", file}
	for _, routers := range selectLayouts(3, 1) {
		s := defineStore(t, testbed.Config{Routers: routers, Flags: flags})
		s.Servers = nil
		require.NoError(t, s.Start(s.ctx))
		for _, p := range s.Routers {
			s.awaitLog(p, "expired on")
			ops := p.Flag("--ops")
			for route, want := range map[string]string{"/healthz": "expired on", "/livez": "ok\n", "/serving": "ok\n"} {
				s.awaitRoute(ops, route, want)
			}
			s.until("the health check passes", func(ctx context.Context) (bool, string) {
				out, err := exec.CommandContext(ctx, binaries.Router, "healthcheck", "--ops", ops).CombinedOutput()
				return err == nil, string(out)
			})
			s.until("status names it", func(ctx context.Context) (bool, string) {
				out, _ := exec.CommandContext(ctx, binaries.Dsctl, "status", "--ops", ops).CombinedOutput()
				return strings.Contains(string(out), "certificate has expired"), string(out)
			})
		}
		require.NoError(t, s.Stop())
	}
}

// awaitRoute waits until the body of an ops route contains want.
func (s *scenario) awaitRoute(ops, route, want string) {
	s.Helper()
	s.until(route+" says "+want, func(ctx context.Context) (bool, string) {
		_, body := testbed.Fetch(ctx, ops, route)
		return strings.Contains(body, want), body
	})
}
