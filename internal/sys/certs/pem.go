package certs

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// readPEM returns the text of a PEM file without byte order marks, which hide the block after them from
// encoding/pem. A file that was concatenated from several may have one before each block.
func readPEM(path string) ([]byte, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	if text, _, err = transform.Bytes(unicode.BOMOverride(transform.Nop), text); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return bytes.ReplaceAll(text, []byte("\ufeff"), nil), nil
}

// loadPair reads a certificate chain and its private key.
func loadPair(certFile, keyFile string) (tls.Certificate, error) {
	cert, err := readPEM(certFile)
	if err != nil {
		return tls.Certificate{}, err
	}
	key, err := readPEM(keyFile)
	if err != nil {
		return tls.Certificate{}, err
	}
	pair, err := tls.X509KeyPair(cert, key)
	switch {
	case err == nil:
		return pair, nil
	case bytes.Contains(key, []byte("BEGIN ENCRYPTED PRIVATE KEY")), bytes.Contains(key, []byte("4,ENCRYPTED")):
		return pair, fmt.Errorf("the key is encrypted: remove its passphrase with openssl pkey -in %s", keyFile)
	}
	return pair, fmt.Errorf("%s and %s: %w", certFile, keyFile, err)
}

// loadCAPool reads the trusted CA certificates.
func loadCAPool(path string) (*x509.CertPool, error) {
	text, err := readPEM(path)
	if err != nil {
		return nil, err
	}
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM(text) {
		return nil, errors.New(path + " contains no PEM certificate")
	}
	return pool, nil
}
