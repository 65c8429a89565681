// Package ops implements the operations HTTP port: health and readiness probes, Prometheus metrics, pprof,
// and the status page.
package ops
