package link

import (
	"crypto/tls"
	"errors"
	"io"
	"net"
	"testing"
	"time"

	"github.com/distributedstorage/ds/internal/test/require"
)

// encryptBoth runs Encrypt on both ends, and returns the server's and the router's error.
func encryptBoth(router, server net.Conn, theirs string) (errs [2]error) {
	done := make(chan error, 1)
	go func() {
		_, err := Encrypt(router, Router, []byte("secret"), time.Minute)
		router.Close()
		done <- err
	}()
	_, errs[0] = Encrypt(server, Server, []byte(theirs), time.Minute)
	server.Close()
	errs[1] = <-done
	return errs
}

func TestEncrypt(t *testing.T) {
	a, b := require.TCPPair(t)
	if errs := encryptBoth(a, b, "secret"); errs[0] != nil || errs[1] != nil {
		t.Errorf("the same secret: %v", errs)
	}
	a, b = require.TCPPair(t)
	if errs := encryptBoth(a, b, "other"); !errors.Is(errs[0], ErrSecret) {
		t.Errorf("another secret: %v", errs)
	}
}

// A relay that holds one TLS connection to each end is detected.
func TestManInTheMiddleIsDetected(t *testing.T) {
	router, toRouter := require.TCPPair(t)
	server, toServer := require.TCPPair(t)
	own, err := certificate()
	require.NoError(t, err)
	near := tls.Server(toServer, &tls.Config{Certificates: []tls.Certificate{own}})
	far := tls.Client(toRouter, &tls.Config{InsecureSkipVerify: true})
	ended := make(chan struct{}, 2)
	go func() {
		_, _ = io.Copy(far, near)
		far.Close()
		ended <- struct{}{}
	}()
	go func() {
		_, _ = io.Copy(near, far)
		near.Close()
		ended <- struct{}{}
	}()
	if errs := encryptBoth(router, server, "secret"); !errors.Is(errs[0], ErrSecret) {
		t.Errorf("the relay was not detected: %v", errs)
	}
	<-ended
	<-ended
}

// connTo is a connection that reports another remote address.
type connTo struct {
	net.Conn
	ip string
}

func (c connTo) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.ParseIP(c.ip), Port: 7400} }

func TestOpenEncryptsLinksThatLeaveTheLoopback(t *testing.T) {
	var byDefault Encryption
	for _, c := range []struct {
		encrypt Encryption
		ip      string
		want    bool
	}{
		{byDefault, "192.0.2.1", true}, {byDefault, "2001:db8::1", true},
		{byDefault, "10.0.0.5", true}, {byDefault, "172.18.0.2", true}, {byDefault, "192.168.1.5", true},
		{byDefault, "100.64.0.5", true}, {byDefault, "fd00::5", true}, {byDefault, "fe80::5", true},
		{byDefault, "127.0.0.2", false}, {byDefault, "::1", false},
		{EncryptAll, "127.0.0.1", true}, {EncryptNone, "192.0.2.1", false},
	} {
		router, server := require.TCPPair(t)
		accepted := make(chan error, 1)
		go func() {
			_, err := Accept(router, Router, []byte("secret"), time.Minute)
			accepted <- err
		}()
		open, err := Open(connTo{server, c.ip}, Server, []byte("secret"), c.encrypt, time.Minute)
		require.NoError(t, err)
		require.NoError(t, <-accepted)
		if _, encrypted := open.(*tls.Conn); encrypted != c.want {
			t.Errorf("%+v: the link is encrypted: %v", c, encrypted)
		}
	}
}
