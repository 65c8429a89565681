package router

import (
	"github.com/distributedstorage/ds/internal/frontend/respserver"
	"github.com/distributedstorage/ds/internal/frontend/sentinel"
)

// checkPorts binds and releases a single router's ports before its start takes an epoch. A supervisor that retries
// every second would otherwise use up all epochs within two weeks. The ports open for good only once the core serves.
func (c *Config) checkPorts() error {
	servers, err := Listen(c.Servers)
	if err != nil {
		return err
	}
	defer servers.Close()
	plain, encrypted, err := respserver.OpenPorts(&c.Router, c.TLSPort != "")
	if err != nil {
		return err
	}
	if plain != nil {
		defer plain.Close()
	}
	if encrypted != nil {
		defer encrypted.Close()
	}
	if c.Sentinel == "" {
		return nil
	}
	port, err := sentinel.Listen(c.Sentinel)
	port.Close()
	return err
}
