package certs

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"time"
)

// Names of the files that Generate writes.
const (
	CAFile, caKey         = "ca.pem", "ca-key.pem"
	CertFile, KeyFile     = "cert.pem", "key.pem"               // for the router
	ClientFile, ClientKey = "client-cert.pem", "client-key.pem" // for clients, with mutual TLS
)

const (
	caValidity   = 10 * 365 * 24 * time.Hour
	certValidity = 365 * 24 * time.Hour
)

// Generate writes a router certificate for names and a client certificate to dir, and returns their expiry.
// It reuses the directory's CA, so existing clients trust the new certificates.
func Generate(dir string, names []string) (end time.Time, err error) {
	in := func(name string) string { return filepath.Join(dir, name) }
	signer, err := loadOrCreateCA(dir)
	if err != nil {
		return end, err
	}
	if end = time.Now().Add(certValidity); signer.Leaf.NotAfter.Before(end) {
		end = signer.Leaf.NotAfter
	}
	router := &x509.Certificate{Subject: pkix.Name{CommonName: names[0]}, NotAfter: end, KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}}
	for _, name := range names {
		if ip := net.ParseIP(name); ip != nil {
			router.IPAddresses = append(router.IPAddresses, ip)
		} else {
			router.DNSNames = append(router.DNSNames, name)
		}
	}
	client := &x509.Certificate{Subject: pkix.Name{CommonName: "client"}, NotAfter: end, KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}}
	return end, errors.Join(issue(router, &signer, in(CertFile), in(KeyFile)), issue(client, &signer, in(ClientFile), in(ClientKey)))
}

// loadOrCreateCA returns the CA in dir. It creates one only if dir has no certificate, because clients that
// trust the existing CA would not trust a new one.
func loadOrCreateCA(dir string) (tls.Certificate, error) {
	in := func(name string) string { return filepath.Join(dir, name) }
	exists := func(name string) bool {
		_, err := os.Lstat(in(name))
		return !errors.Is(err, fs.ErrNotExist)
	}
	const remedy = "to create a new CA, which every client must then trust, use an empty directory"
	switch {
	case exists(CAFile) && !exists(caKey):
		return tls.Certificate{}, fmt.Errorf("%s has no key: put %s in the same directory; %s", in(CAFile), caKey, remedy)
	case !exists(CAFile) && (exists(caKey) || exists(CertFile)):
		return tls.Certificate{}, fmt.Errorf("%s has certificate files but no %s: put it there; %s", dir, CAFile, remedy)
	case !exists(CAFile):
		ca := &x509.Certificate{
			Subject: pkix.Name{CommonName: "DistributedStorage"}, NotAfter: time.Now().Add(caValidity),
			IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign,
		}
		if err := issue(ca, nil, in(CAFile), in(caKey)); err != nil {
			return tls.Certificate{}, err
		}
	}
	signer, err := loadPair(in(CAFile), in(caKey))
	if err == nil && time.Now().After(signer.Leaf.NotAfter) {
		err = fmt.Errorf("%s expired on %s; %s", in(CAFile), signer.Leaf.NotAfter.Format(time.DateOnly), remedy)
	}
	return signer, err
}

// issue generates a key and its certificate, and writes both. A nil signer makes it self-signed.
func issue(c *x509.Certificate, signer *tls.Certificate, certFile, keyFile string) error {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return err
	}
	c.NotBefore = time.Now().Add(-time.Hour) // allow for clock skew
	if c.SerialNumber, err = rand.Int(rand.Reader, new(big.Int).Lsh(big.NewInt(1), 120)); err != nil {
		return err
	}
	parent, with := c, any(key)
	if signer != nil {
		parent, with = signer.Leaf, signer.PrivateKey
	}
	cert, err := x509.CreateCertificate(rand.Reader, c, parent, key.Public(), with)
	if err != nil {
		return err
	}
	private, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return err
	}
	return errors.Join(writePEM(keyFile, "PRIVATE KEY", private, 0o600), writePEM(certFile, "CERTIFICATE", cert, 0o644))
}

// writePEM replaces a file atomically, so that a concurrent reader never sees partial contents.
func writePEM(path, kind string, body []byte, mode os.FileMode) error {
	part := path + ".part"
	_ = os.Remove(part) // a leftover file may have a different mode
	if err := os.WriteFile(part, pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: body}), mode); err != nil {
		return err
	}
	return os.Rename(part, path)
}
