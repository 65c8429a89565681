package certs

import (
	"crypto/tls"
	"fmt"
	"os"
	"sync"
	"time"
)

// Files name what a port shows, and whom it lets in.
type Files struct {
	Cert, Key string
	CA        string // that signs clients' certificates; empty = they are asked for none
	Optional  bool   // a client may have none
}

// Keeper has the latest certificates. New files are read without a restart.
type Keeper struct {
	files Files
	tell  func(error)
	now   func() time.Time // the clock for expiry
	mu    struct {
		sync.Mutex
		looked time.Time
		stamp  string // of the files in use
		told   string // the stamp and the error of the files that were last rejected
		config *tls.Config
		end    time.Time
		warnAt time.Time // of the next warning about expiry

		issuer     issuer
		toldIssuer bool // its expiry was reported
	}
}

const (
	// lookEvery is the least time between two looks at the files.
	lookEvery = time.Second
	// soon is how long before its end a certificate is complained of.
	soon = 14 * 24 * time.Hour
	// warnEvery is the time between two warnings about the same certificate.
	warnEvery = 24 * time.Hour
	// watchEvery is the time between two checks of Watch.
	watchEvery = 10 * time.Second
)

// Keep reads the files. From then on tell is told what is wrong with new ones, which are not used then,
// and of a certificate that ends soon. An expired certificate is loaded, so that the router starts and its
// other ports work; Err reports it.
func Keep(files Files, tell func(error)) (*Keeper, error) {
	k := &Keeper{files: files, tell: tell, now: time.Now}
	k.mu.Lock()
	defer k.mu.Unlock()
	return k, k.readLocked()
}

// Config is for a server. It follows the files.
func (k *Keeper) Config() *tls.Config {
	return &tls.Config{MinVersion: tls.VersionTLS12, GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) { return k.latest(), nil }}
}

// End is when the certificate ends.
func (k *Keeper) End() time.Time {
	k.latest()
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.mu.end
}

func (k *Keeper) latest() *tls.Config {
	k.mu.Lock()
	defer k.mu.Unlock()
	if time.Since(k.mu.looked) > lookEvery {
		if err := k.readLocked(); err != nil && k.mu.told != k.files.stamp()+err.Error() {
			k.mu.told = k.files.stamp() + err.Error()
			k.tell(fmt.Errorf("the certificate stays as it was: %w", err))
		}
	}
	k.warnLocked()
	return k.mu.config
}

// stamp changes with the files.
func (f *Files) stamp() (stamp string) {
	for _, name := range []string{f.Cert, f.Key, f.CA} {
		if info, err := os.Stat(name); err == nil {
			stamp += fmt.Sprint(info.ModTime().UnixNano(), info.Size(), " ")
		}
	}
	return stamp
}

// readLocked loads the files if they have changed. After an error the previous certificate stays in use, and
// the next call tries again: a repair such as chown does not change the stamp.
func (k *Keeper) readLocked() error {
	k.mu.looked = time.Now()
	stamp := k.files.stamp()
	if stamp == k.mu.stamp && k.mu.config != nil {
		return nil
	}
	pair, err := loadPair(k.files.Cert, k.files.Key)
	if err != nil {
		return err
	}
	c := &tls.Config{MinVersion: tls.VersionTLS12, Certificates: []tls.Certificate{pair}}
	if k.files.CA != "" {
		if c.ClientCAs, err = pool(k.files.CA); err != nil {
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
	k.mu.issuer, k.mu.toldIssuer = k.files.findExpiringIssuer(pair), false
	k.mu.config, k.mu.end, k.mu.warnAt = c, end, end.Add(-soon)
	k.mu.stamp, k.mu.told = stamp, ""
	return nil
}

// Expiry returns an error if the certificate expires soon or has expired, and which of the two. A nil Keeper
// has no certificate and returns nil. An issuer's expiry is an error too, but never counts as expired.
func (k *Keeper) Expiry() (expired bool, err error) {
	if k == nil {
		return false, nil
	}
	end := k.End()
	left := end.Sub(k.now())
	if left >= soon {
		k.mu.Lock()
		defer k.mu.Unlock()
		return false, k.mu.issuer.checkExpiry(k.now())
	}
	return left < 0, k.expiryError(end)
}

// Err returns an error if the certificate has expired, so that no client can connect over TLS.
func (k *Keeper) Err() error {
	if expired, err := k.Expiry(); expired {
		return err
	}
	return nil
}

func (k *Keeper) expiryError(end time.Time) error {
	verb := "ends"
	if k.now().After(end) {
		verb = "ended"
	}
	return fmt.Errorf("the TLS certificate %s %s on %s: put a new one in its place, which is read without a restart",
		k.files.Cert, verb, formatTime(end))
}

// Watch checks the files and the expiry date until stop is closed, also while no client connects.
func (k *Keeper) Watch(stop <-chan struct{}) {
	if k == nil {
		return
	}
	tick := time.NewTicker(watchEvery)
	defer tick.Stop()
	for {
		k.latest()
		select {
		case <-tick.C:
		case <-stop:
			return
		}
	}
}

// warnLocked reports a certificate that expires soon: once a day, and at the moment of expiry.
func (k *Keeper) warnLocked() {
	now := k.now()
	if err := k.mu.issuer.checkExpiry(now); err != nil && !k.mu.toldIssuer {
		k.mu.toldIssuer = true
		k.tell(err)
	}
	if !now.After(k.mu.warnAt) {
		return
	}
	k.tell(k.expiryError(k.mu.end))
	if k.mu.warnAt = now.Add(warnEvery); now.Before(k.mu.end) && k.mu.warnAt.After(k.mu.end) {
		k.mu.warnAt = k.mu.end
	}
}
