package certs

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"time"
)

// issuer is a CA certificate that handshakes depend on. Its expiry is only a warning, because clients may
// have another path to a trusted root, or may need no certificate.
type issuer struct {
	file string
	cert *x509.Certificate // nil if there is none
}

// findExpiringIssuer returns the issuer that expires first: one of the served chain, or the clients' CA. Of a
// bundle of CAs the last to expire counts, since bundles often keep retired ones.
func (f *Files) findExpiringIssuer(pair tls.Certificate) (first issuer) {
	if f.CA != "" {
		text, _ := readPEM(f.CA) // the caller has just loaded this file
		for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
			c, err := x509.ParseCertificate(block.Bytes)
			if err == nil && (first.cert == nil || c.NotAfter.After(first.cert.NotAfter)) {
				first = issuer{f.CA, c}
			}
		}
	}
	for _, der := range pair.Certificate[1:] {
		c, err := x509.ParseCertificate(der)
		if err == nil && (first.cert == nil || c.NotAfter.Before(first.cert.NotAfter)) {
			first = issuer{f.Cert, c}
		}
	}
	return first
}

// checkExpiry returns an error if the issuer expires soon or has expired.
func (i issuer) checkExpiry(now time.Time) error {
	if i.cert == nil || i.cert.NotAfter.Sub(now) >= expiryWarning {
		return nil
	}
	return fmt.Errorf("the CA certificate %q in %s is valid only until %s: replace it",
		i.cert.Subject, i.file, formatTime(i.cert.NotAfter))
}

func formatTime(t time.Time) string { return t.UTC().Format("2006-01-02 15:04 MST") }
