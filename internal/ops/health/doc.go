// Package health owns the answer to how a store is.
//
// The page of the ops port, dsctl status, /healthz and /readyz give it, so they never differ.
package health
