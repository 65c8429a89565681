// Package scratch provides temporary files that leave nothing behind.
package scratch
