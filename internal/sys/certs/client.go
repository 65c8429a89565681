package certs

import (
	"context"
	"crypto/tls"
	"net"
)

// Client returns a client TLS configuration from PEM files. Each path may be empty. Without ca, the
// system's roots are trusted.
func Client(ca, cert, key string) (c *tls.Config, err error) {
	c = &tls.Config{}
	if ca != "" {
		if c.RootCAs, err = loadCAPool(ca); err != nil {
			return nil, err
		}
	}
	if cert != "" || key != "" {
		pair, err := loadPair(cert, key)
		if err != nil {
			return nil, err
		}
		c.Certificates = []tls.Certificate{pair}
	}
	return c, nil
}

// Handshake performs a TLS client handshake on a new connection to address. It closes conn on failure.
func Handshake(ctx context.Context, conn net.Conn, c *tls.Config, address string) (net.Conn, error) {
	if c.ServerName == "" {
		c = c.Clone()
		c.ServerName, _, _ = net.SplitHostPort(address)
	}
	t := tls.Client(conn, c)
	if err := t.HandshakeContext(ctx); err != nil {
		_ = conn.Close()
		return nil, err
	}
	return t, nil
}
