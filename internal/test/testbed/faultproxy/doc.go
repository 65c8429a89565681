// Package faultproxy implements a TCP proxy that injects network faults.
//
// Each direction can be throttled, stalled or broken while connections are open. Rejected: Toxiproxy. It
// does not know the link protocol's frames, and changing its rules blocks on a stalled link.
package faultproxy
