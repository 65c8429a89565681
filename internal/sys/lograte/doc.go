// Package lograte rate limits repeated log messages, so that a persistent fault cannot fill a disk.
package lograte
