// Package payload generates checksummed test values that identify the write that produced them.
package payload
