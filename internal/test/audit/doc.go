// Package audit reads the final state of a healed store, for package check.
//
// It reads each server's replicas while all other servers are down, so that one replica cannot mask a
// defect of another.
package audit
