package certs

import (
	"crypto/tls"
	"fmt"
	"os"
	"sync"
	"time"
)

// Files names the certificate files of a TLS listener.
type Files struct {
	Cert, Key string
	CA        string // CA of client certificates; empty = none are requested
	Optional  bool   // a client may connect without a certificate
}

// Reloader serves a listener's current certificate, and reloads the files without a restart when they
// change.
type Reloader struct {
	files Files
	warn  func(error)
	now   func() time.Time // clock for expiry checks
	mu    struct {
		sync.Mutex
		checkedAt time.Time
		stamp     string // stamp of the files in use
		rejected  string // stamp and error of the files that were last rejected
		config    *tls.Config
		end       time.Time
		warnAt    time.Time // time of the next expiry warning

		issuer       issuer
		issuerWarned bool // the issuer's expiry was reported
	}
}

const (
	// minCheckInterval is the minimum time between two checks of the files.
	minCheckInterval = time.Second
	// expiryWarning is how long before its expiry a certificate causes warnings.
	expiryWarning = 14 * 24 * time.Hour
	// warnInterval is the time between two warnings about the same certificate.
	warnInterval = 24 * time.Hour
	// watchInterval is the time between two checks by Watch.
	watchInterval = 10 * time.Second
)

// NewReloader loads the files. Later it calls warn if changed files are invalid, in which case they are
// ignored, and if the certificate expires soon. It loads an expired certificate, so that the router starts
// and its other ports work. Err reports the expiry.
func NewReloader(files Files, warn func(error)) (*Reloader, error) {
	k := &Reloader{files: files, warn: warn, now: time.Now}
	k.mu.Lock()
	defer k.mu.Unlock()
	return k, k.reloadLocked()
}

// Config returns a server TLS configuration that always uses the current certificate.
func (k *Reloader) Config() *tls.Config {
	return &tls.Config{MinVersion: tls.VersionTLS12, GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) { return k.currentConfig(), nil }}
}

// NotAfter returns the current certificate's expiry.
func (k *Reloader) NotAfter() time.Time {
	k.currentConfig()
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.mu.end
}

func (k *Reloader) currentConfig() *tls.Config {
	k.mu.Lock()
	defer k.mu.Unlock()
	if time.Since(k.mu.checkedAt) > minCheckInterval {
		if err := k.reloadLocked(); err != nil && k.mu.rejected != k.files.statFingerprint()+err.Error() {
			k.mu.rejected = k.files.statFingerprint() + err.Error()
			k.warn(fmt.Errorf("cannot reload the TLS files, keeping the current certificate: %w", err))
		}
	}
	k.warnLocked()
	return k.mu.config
}

// statFingerprint returns a fingerprint of the files' modification times and sizes.
func (f *Files) statFingerprint() (stamp string) {
	for _, name := range []string{f.Cert, f.Key, f.CA} {
		if info, err := os.Stat(name); err == nil {
			stamp += fmt.Sprint(info.ModTime().UnixNano(), info.Size(), " ")
		}
	}
	return stamp
}

// reloadLocked loads the files if they have changed. After an error the previous certificate stays in use,
// and the next call tries again, because a repair such as chown does not change the stamp.
func (k *Reloader) reloadLocked() error {
	k.mu.checkedAt = time.Now()
	stamp := k.files.statFingerprint()
	if stamp == k.mu.stamp && k.mu.config != nil {
		return nil
	}
	pair, err := loadPair(k.files.Cert, k.files.Key)
	if err != nil {
		return err
	}
	c := &tls.Config{MinVersion: tls.VersionTLS12, Certificates: []tls.Certificate{pair}}
	if k.files.CA != "" {
		if c.ClientCAs, err = loadCAPool(k.files.CA); err != nil {
			return err
		}
		c.ClientAuth = tls.RequireAndVerifyClientCert
		if k.files.Optional {
			c.ClientAuth = tls.VerifyClientCertIfGiven
		}
	}
	end := pair.Leaf.NotAfter
	if k.mu.config != nil && k.now().After(end) {
		return k.expiryError(end)
	}
	if start := pair.Leaf.NotBefore; k.mu.config != nil && k.now().Before(start) {
		return fmt.Errorf("%s is not valid before %s, and will be used then", k.files.Cert, formatTime(start))
	}
	k.mu.issuer, k.mu.issuerWarned = k.files.findExpiringIssuer(pair), false
	k.mu.config, k.mu.end, k.mu.warnAt = c, end, end.Add(-expiryWarning)
	k.mu.stamp, k.mu.rejected = stamp, ""
	return nil
}

// Expiry returns an error if the certificate expires soon or has expired, and which of the two. A nil
// Reloader has no certificate and returns nil. An issuer's expiry is an error too, but never counts as
// expired.
func (k *Reloader) Expiry() (expired bool, err error) {
	if k == nil {
		return false, nil
	}
	end := k.NotAfter()
	left := end.Sub(k.now())
	if left >= expiryWarning {
		k.mu.Lock()
		defer k.mu.Unlock()
		return false, k.mu.issuer.checkExpiry(k.now())
	}
	return left < 0, k.expiryError(end)
}

// Err returns an error if the certificate has expired, so that no client can connect over TLS.
func (k *Reloader) Err() error {
	if expired, err := k.Expiry(); expired {
		return err
	}
	return nil
}

func (k *Reloader) expiryError(end time.Time) error {
	verb := "expires"
	if k.now().After(end) {
		verb = "expired"
	}
	return fmt.Errorf("the TLS certificate %s %s on %s: replace the file; it is reloaded without a restart",
		k.files.Cert, verb, formatTime(end))
}

// Watch checks the files and the expiry date until stop is closed, also while no client connects.
func (k *Reloader) Watch(stop <-chan struct{}) {
	if k == nil {
		return
	}
	tick := time.NewTicker(watchInterval)
	defer tick.Stop()
	for {
		k.currentConfig()
		select {
		case <-tick.C:
		case <-stop:
			return
		}
	}
}

// warnLocked reports a certificate that expires soon: once a day, and at the moment of expiry.
func (k *Reloader) warnLocked() {
	now := k.now()
	if err := k.mu.issuer.checkExpiry(now); err != nil && !k.mu.issuerWarned {
		k.mu.issuerWarned = true
		k.warn(err)
	}
	if !now.After(k.mu.warnAt) {
		return
	}
	k.warn(k.expiryError(k.mu.end))
	if k.mu.warnAt = now.Add(warnInterval); now.Before(k.mu.end) && k.mu.warnAt.After(k.mu.end) {
		k.mu.warnAt = k.mu.end
	}
}
