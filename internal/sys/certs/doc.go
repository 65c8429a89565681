// Package certs owns the certificates of encrypted connections. It makes them, and reads them again when
// they change.
package certs
