// Package faultproxy owns the bad network of a test.
//
// It is a TCP proxy: each direction can be slowed down, held up or broken while connections live. Toxiproxy
// knows no frames, and waits for a link that passes nothing before its rules change.
package faultproxy
