package migrate

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/url"
	"strings"
	"syscall"
	"time"

	"github.com/distributedstorage/ds/internal/certs"
)

// Endpoint is the address of a server, with the credentials for it.
type Endpoint struct {
	Addr     string // host:port, or the path of a Unix socket
	User     string
	Password string
	TLS      *tls.Config // nil: no encryption
}

// ParseURL parses redis://user:password@host:port, rediss:// for TLS, or unix:///path. Its errors never
// quote the URL, which may contain a password.
func ParseURL(text string) (Endpoint, error) {
	const escape = "percent-encode special characters of the password (/ is %2F, ? is %3F, # is %23, % is %25)"
	u, err := url.Parse(text)
	if strings.Contains(text, "@") && (err != nil || u.Host != "" && strings.Contains(u.Path+u.RawQuery+u.Fragment, "@")) {
		return Endpoint{}, errors.New("it is not a valid URL: " + escape + ", or use --from-password-file")
	} else if err != nil {
		return Endpoint{}, errors.New("it is not a valid URL: the form is redis://host:port")
	}
	e := Endpoint{User: u.User.Username()}
	e.Password, _ = u.User.Password()
	switch u.Scheme {
	case "unix":
		e.Addr = u.Path
	case "rediss", "valkeys":
		e.TLS = &tls.Config{}
		fallthrough
	case "redis", "valkey":
		if strings.Trim(u.Path, "/") != "" || u.RawQuery != "" {
			return Endpoint{}, errors.New("it must end behind the port, without a database or options: all databases are copied")
		}
		if u.Hostname() != "" {
			e.Addr = net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), "6379"))
		}
	}
	if e.Addr == "" {
		return Endpoint{}, errors.New("it must have the form redis://host:port, rediss://host:port or unix:///path")
	}
	return e, nil
}

// side describes the source or the store in errors, with the advice that fits each common cause.
type side struct {
	name                                 string
	unreachable, password, useTLS, noTLS string
	certificate                          string
}

var sourceSide = &side{
	name:        "the source",
	unreachable: "check --from. In a container, 127.0.0.1 is the container itself",
	password:    "give the password as redis://:password@host, or with --from-password-file",
	useTLS:      "use rediss://",
	noTLS:       "use redis://",
	certificate: "--cacert names its authority, --from-sni the name in it; --from-insecure skips the check",
}

var storeSide = &side{
	name:        "the store",
	unreachable: "start a router, or give its address with --addr or DS_ADDR",
	password:    "give the password with --password-file or DS_PASSWORD",
	useTLS:      "use --tls",
	noTLS:       "leave out --tls",
	certificate: "--cacert names its authority",
}

// transientError is a failure that a new connection may cure.
type transientError struct{ error }

// Unwrap returns the cause.
func (t transientError) Unwrap() error { return t.error }

func isTransient(err error) bool { return errors.As(err, new(transientError)) }

// open connects to the endpoint and completes the TLS handshake, both within the timeout.
func (e Endpoint) open(ctx context.Context, s *side, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	network := "tcp"
	if strings.HasPrefix(e.Addr, "/") {
		network = "unix"
	}
	socket, err := new(net.Dialer).DialContext(ctx, network, e.Addr)
	if err != nil {
		return nil, transientError{fmt.Errorf("%s at %s is unreachable (%w): %s", s.name, e.Addr, err, s.unreachable)}
	}
	if e.TLS == nil {
		return socket, nil
	}
	if socket, err = certs.Shake(ctx, socket, e.TLS, e.Addr); err == nil {
		return socket, nil
	}
	if errors.As(err, new(*tls.CertificateVerificationError)) || errors.As(err, new(x509.HostnameError)) {
		return nil, fmt.Errorf("the certificate of %s at %s is not trusted (%w): %s", s.name, e.Addr, err, s.certificate)
	}
	return nil, transientError{fmt.Errorf("the TLS handshake with %s at %s failed (%w): if that port has no TLS, %s", s.name, e.Addr, err, s.noTLS)}
}

// explainHandshake adds the likely cause to a connection that broke before its first reply.
func (e Endpoint) explainHandshake(s *side, err error) error {
	hungUp := errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET)
	switch {
	case e.TLS == nil && (hungUp || errors.Is(err, errProtocol)):
		return fmt.Errorf("%w. If that port has TLS, %s", err, s.useTLS)
	case e.TLS != nil && (hungUp || strings.Contains(err.Error(), "certificate")):
		return fmt.Errorf("%w. If it requires a client certificate, give --cert and --key", err)
	}
	return err
}
