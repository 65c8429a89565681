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

// The files that Make writes.
const (
	CAFile, caKey         = "ca.pem", "ca-key.pem"
	CertFile, KeyFile     = "cert.pem", "key.pem"               // of the router
	ClientFile, ClientKey = "client-cert.pem", "client-key.pem" // of a client, where it needs one
)

const (
	caLife   = 10 * 365 * 24 * time.Hour
	certLife = 365 * 24 * time.Hour
)

// Make writes certificates for a router that has the names, and for its clients. What signs them is made
// once: those that trusted it trust the new ones.
func Make(dir string, names []string) (end time.Time, err error) {
	in := func(name string) string { return filepath.Join(dir, name) }
	signer, err := loadAuthority(dir)
	if err != nil {
		return end, err
	}
	if end = time.Now().Add(certLife); signer.Leaf.NotAfter.Before(end) {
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
	return end, errors.Join(write(router, &signer, in(CertFile), in(KeyFile)), write(client, &signer, in(ClientFile), in(ClientKey)))
}

// loadAuthority returns the CA of a folder. It creates one only if the folder has no certificate: clients
// that trust the existing one would not trust a new CA.
func loadAuthority(dir string) (tls.Certificate, error) {
	in := func(name string) string { return filepath.Join(dir, name) }
	exists := func(name string) bool {
		_, err := os.Lstat(in(name))
		return !errors.Is(err, fs.ErrNotExist)
	}
	const remedy = "for a new CA, which every client must then be given, use an empty folder"
	switch {
	case exists(CAFile) && !exists(caKey):
		return tls.Certificate{}, fmt.Errorf("%s has no key: put %s beside it; %s", in(CAFile), caKey, remedy)
	case !exists(CAFile) && (exists(caKey) || exists(CertFile)):
		return tls.Certificate{}, fmt.Errorf("%s has certificate files but no %s: put it there; %s", dir, CAFile, remedy)
	case !exists(CAFile):
		ca := &x509.Certificate{
			Subject: pkix.Name{CommonName: "DistributedStorage"}, NotAfter: time.Now().Add(caLife),
			IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign,
		}
		if err := write(ca, nil, in(CAFile), in(caKey)); err != nil {
			return tls.Certificate{}, err
		}
	}
	signer, err := loadPair(in(CAFile), in(caKey))
	if err == nil && time.Now().After(signer.Leaf.NotAfter) {
		err = fmt.Errorf("%s expired on %s; %s", in(CAFile), signer.Leaf.NotAfter.Format(time.DateOnly), remedy)
	}
	return signer, err
}

// write makes a key and its certificate; without a signer it signs itself.
func write(c *x509.Certificate, signer *tls.Certificate, certFile, keyFile string) error {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return err
	}
	c.NotBefore = time.Now().Add(-time.Hour) // other hosts' clocks may be late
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
	return errors.Join(replace(keyFile, "PRIVATE KEY", private, 0o600), replace(certFile, "CERTIFICATE", cert, 0o644))
}

// replace writes a file under another name first: whoever reads it meanwhile has the old one.
func replace(path, kind string, body []byte, mode os.FileMode) error {
	part := path + ".part"
	_ = os.Remove(part) // it may have another mode
	if err := os.WriteFile(part, pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: body}), mode); err != nil {
		return err
	}
	return os.Rename(part, path)
}
