// Package certs generates and loads TLS certificates, reloads them when their files change, and warns
// before they expire.
package certs
