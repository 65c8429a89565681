package link

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"math/big"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/distributedstorage/ds/internal/transport/netpoll"
)

// hello is the first byte of a link over TLS.
const hello = 0x16

// Encrypt puts TLS below a new connection, and does what Prove does.
//
// No certificate says who the other end is: the secret does. It is proved together with a value that only
// the two ends of this very TLS connection know. So whoever stands between two connections can't pass the
// proof on.
func Encrypt(conn net.Conn, as Side, secret []byte, patience time.Duration) (*tls.Conn, error) {
	if err := conn.SetDeadline(time.Now().Add(patience)); err != nil {
		return nil, err
	}
	config := &tls.Config{MinVersion: tls.VersionTLS13, InsecureSkipVerify: true, SessionTicketsDisabled: true}
	t := tls.Client(conn, config)
	if !as.dials() {
		own, err := certificate()
		if err != nil {
			return nil, err
		}
		config.Certificates = []tls.Certificate{own}
		t = tls.Server(conn, config)
	}
	if err := t.Handshake(); err != nil {
		return nil, err
	}
	state := t.ConnectionState()
	bound, err := state.ExportKeyingMaterial("DistributedStorage link", nil, 32)
	if err != nil {
		return nil, err
	}
	return t, Authenticate(t, as, slices.Concat(bound, secret), patience)
}

// Open makes a link of a connection that this end has made: encrypted, or as it is.
func Open(conn net.Conn, as Side, secret []byte, encrypt bool, patience time.Duration) (net.Conn, error) {
	if !encrypt {
		return conn, Authenticate(conn, as, secret, patience)
	}
	t, err := Encrypt(conn, as, secret, patience)
	if err != nil {
		return nil, err
	}
	return t, nil
}

// Accept makes a link of a connection that the other end has made. That one chooses whether it is encrypted:
// the first byte tells.
func Accept(conn net.Conn, as Side, secret []byte, patience time.Duration) (net.Conn, error) {
	first := []byte{0}
	if err := conn.SetDeadline(time.Now().Add(patience)); err != nil {
		return nil, err
	}
	if _, err := conn.Read(first); err != nil {
		return nil, err
	}
	begun := netpoll.Carry(conn, first...)
	if first[0] == hello {
		return Open(begun, as, secret, true, patience)
	}
	return conn, Authenticate(begun, as, secret, patience)
}

// certificate is one that TLS can't do without. Nobody looks at it.
var certificate = sync.OnceValues(func() (c tls.Certificate, err error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return c, err
	}
	about := &x509.Certificate{SerialNumber: big.NewInt(1)}
	der, err := x509.CreateCertificate(rand.Reader, about, about, key.Public(), key)
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}, err
})
