// Package delta encodes a value as its difference from an earlier one, the base. This is a disk and link format:
//
//	delta      length of the base | operation | operation | …
//	operation  2 × count | that many new bytes
//	           2 × count + 1 | bytes of the base to skip before copying that many
//
// All numbers are uvarints. An empty delta stands for the base itself.
package delta
