package certs

import (
	"context"
	"crypto/tls"
	"net"
)

// Client is how a client connects. Each file may be empty: without ca it trusts whom its host does.
func Client(ca, cert, key string) (c *tls.Config, err error) {
	c = &tls.Config{}
	if ca != "" {
		if c.RootCAs, err = pool(ca); err != nil {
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

// Shake puts TLS on a new connection to an address. It is closed if that fails.
func Shake(ctx context.Context, conn net.Conn, c *tls.Config, address string) (net.Conn, error) {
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
