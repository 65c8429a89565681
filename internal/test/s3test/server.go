package s3test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/distributedstorage/ds/internal/datatools/objectstore"
	"github.com/distributedstorage/ds/internal/datatools/objectstore/s3"
	"github.com/distributedstorage/ds/internal/sys/freeport"
	"github.com/distributedstorage/ds/internal/test/require"
)

// The bucket and the keys of every Server.
const (
	Bucket    = "backups"
	AccessKey = "test-access-key"
	SecretKey = "test-secret-key"
)

// Server is a running S3 server with one bucket.
type Server struct {
	Endpoint string // the URL of the proxy
	Dir      string // has the bucket's objects as files

	stop    func()
	backend http.Handler
	fault   atomic.Pointer[Fault]
}

// Fault handles a request in place of the real server, to which it may pass it on.
type Fault func(w http.ResponseWriter, r *http.Request, backend http.Handler)

// build returns the path of versitygw.
var build = sync.OnceValues(func() (string, error) {
	cmd := exec.Command("sh", "-c", `make -s --no-print-directory -C "$(dirname "$(go env GOMOD)")" s3-server`)
	cmd.Stderr = os.Stderr
	path, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("make s3-server: %w", err)
	}
	return strings.TrimSpace(string(path)), nil
})

// Start runs a server until the test ends. With TEST_TOOLS=off, which make test sets, it skips the test.
func Start(t testing.TB) *Server {
	t.Helper()
	require.SkipInQuickRun(t, "needs versitygw")
	s, err := Launch(t.TempDir())
	require.NoError(t, err)
	t.Cleanup(s.Close)
	return s
}

// Launch runs a server with its files below a directory, until Close.
func Launch(dir string) (*Server, error) {
	// The sidecar directory replaces extended attributes, which not every file system has.
	root, sidecar := filepath.Join(dir, "buckets"), filepath.Join(dir, "sidecar")
	s := &Server{Dir: filepath.Join(root, Bucket)}
	program, err := build()
	if err := errors.Join(err, os.MkdirAll(s.Dir, 0o700), os.Mkdir(sidecar, 0o700)); err != nil {
		return nil, err
	}
	addr, reservation, err := freeport.Reserve()
	if err != nil {
		return nil, err
	}
	defer reservation.Close()
	cmd := exec.Command(program, "--port", addr.String(), "--quiet", "posix", "--sidecar", sidecar, root)
	cmd.Env, cmd.Stderr = []string{"ROOT_ACCESS_KEY=" + AccessKey, "ROOT_SECRET_KEY=" + SecretKey}, os.Stderr
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: addr.String()})
	proxy.Transport = &http.Transport{DisableKeepAlives: true, DisableCompression: true}
	proxy.ErrorLog, s.backend = log.New(io.Discard, "", 0), proxy
	front := httptest.NewServer(s)
	s.Endpoint, s.stop = front.URL, func() { front.Close(); _, _ = cmd.Process.Kill(), cmd.Wait() }
	var conn net.Conn
	timeout := require.Poll(context.Background(), require.WaitLimit, func() bool {
		conn, err = net.Dial("tcp", addr.String())
		return err == nil
	})
	if timeout != nil {
		s.Close()
		return nil, fmt.Errorf("versitygw does not listen: %w", err)
	}
	return s, conn.Close()
}

// Close stops the server.
func (s *Server) Close() { s.stop() }

// ServeHTTP is the proxy.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if f := s.fault.Load(); f != nil && *f != nil {
		(*f)(w, r, s.backend)
	} else {
		s.backend.ServeHTTP(w, r)
	}
}

// SetFault applies a fault to all later requests; nil ends it.
func (s *Server) SetFault(f Fault) { s.fault.Store(&f) }

// Outage is the Fault that closes the connection.
func Outage(http.ResponseWriter, *http.Request, http.Handler) { panic(http.ErrAbortHandler) }

// Refuse returns the Fault that responds with an error of S3.
func Refuse(status int, code string) Fault {
	return func(w http.ResponseWriter, r *http.Request, _ http.Handler) {
		_, _ = io.Copy(io.Discard, r.Body)
		w.WriteHeader(status)
		fmt.Fprintf(w, "<Error><Code>%s</Code><Message>injected</Message></Error>", code)
	}
}

// URL returns the URL of a path in the bucket.
func (s *Server) URL(path string) string { return s3.Scheme + Bucket + "/" + path }

// Env returns the variables that direct dsctl to this server, whatever the environment had before.
func (s *Server) Env() []string {
	return []string{
		"DS_S3_ENDPOINT=" + s.Endpoint, "DS_S3_REGION=us-east-1", "DS_S3_ADDRESSING=path", "DS_S3_INSTANCE_CREDENTIALS=",
		"DS_S3_ACCESS_KEY=" + AccessKey, "DS_S3_SECRET_KEY=" + SecretKey, "DS_S3_SESSION_TOKEN=",
		"DS_S3_ACCESS_KEY_FILE=", "DS_S3_SECRET_KEY_FILE=", "DS_S3_SESSION_TOKEN_FILE=",
	}
}

// Setenv sets the variables of Env until the test ends.
func (s *Server) Setenv(t testing.TB) {
	for _, variable := range s.Env() {
		name, value, _ := strings.Cut(variable, "=")
		t.Setenv(name, value)
	}
}

// Config returns the settings of a client.
func (s *Server) Config() s3.Config {
	return s3.Config{Endpoint: s.Endpoint, Keys: s3.Keys{AccessKey: s3.Secret{Text: AccessKey}, SecretKey: s3.Secret{Text: SecretKey}}}
}

// Open returns the store at a prefix in the bucket.
func (s *Server) Open(t testing.TB, prefix string) objectstore.Store {
	t.Helper()
	store, err := s3.Open(s.URL(prefix), s.Config())
	require.NoError(t, err)
	return store
}
