// Package health computes the store's health status. The status page, dsctl status, /healthz and /readyz
// share it, so they always agree.
package health
