// Package freeport reserves loopback ports for listeners that restart while other tests run.
package freeport
