package main

import (
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/distributedstorage/ds/internal/sys/certs"
)

type certsCmd struct {
	Dir   string   `arg:"" help:"Directory for the files; created if it is missing."`
	Names []string `arg:"" optional:"" help:"Host names and IP addresses at which clients reach the router. Default: localhost, 127.0.0.1, ::1 and this host's name."`
}

// certsResult is the output of dsctl certs.
type certsResult struct {
	CA   string    `json:"ca"`
	Cert string    `json:"cert"`
	Key  string    `json:"key"`
	End  time.Time `json:"end"`
}

// Run creates certificates, or renews them under the same CA.
func (c *certsCmd) Run(s *session) error {
	if len(c.Names) == 0 {
		c.Names = []string{"localhost", "127.0.0.1", "::1"}
		if host, err := os.Hostname(); err == nil {
			c.Names = append(c.Names, host)
		}
	}
	if err := os.MkdirAll(c.Dir, 0o700); err != nil {
		return err
	}
	end, err := certs.Generate(c.Dir, c.Names)
	if err != nil {
		return err
	}
	if shared := os.Getenv("DS_SECRET_FILE"); shared != "" && filepath.Dir(shared) == filepath.Clean(c.Dir) {
		fmt.Fprintf(s.notes, "dsctl: the servers mount %s and can read its private keys; in Compose use /private\n", c.Dir)
	}
	in := func(name string) string { return filepath.Join(c.Dir, name) }
	m := certsResult{CA: in(certs.CAFile), Cert: in(certs.CertFile), Key: in(certs.KeyFile), End: end}
	return s.show(m, func() {
		fmt.Fprintf(s.out, "router --tls-port :6390 --tls-cert-file %s --tls-key-file %s\nredis-cli --tls --cacert %s -p 6390\n", m.Cert, m.Key, m.CA)
		fmt.Fprintf(s.notes, "dsctl: the certificates expire on %s; run this command again to renew them, without restarting the router\n", end.Format(time.DateOnly))
	})
}
