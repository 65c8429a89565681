// Package bloom implements the arithmetic and the header of Redis' scalable Bloom filters. It stores no bits.
//
// A filter is a chain of layers. Only the last one takes new items, and a full one gets a larger successor with
// half its error rate. The bits of all layers, one layer after the other, form one string of bytes. The lowest
// bit of a byte comes first, unlike in SETBIT.
//
// A filter cannot be rebuilt, because it does not have its items. So the hash function and the positions of the
// bits must be those of Redis, and the size and the number of hashes of a stored layer are never recomputed:
// the logarithms of Go and C can differ in the last digit.
//
// The header is the first chunk of BF.SCANDUMP. Its numbers are little-endian, and have these sizes in bytes:
//
//	header    | items 8 | number of layers 4 | settings | layer | layer | …
//	settings  | options 4 | growth 4 |
//	layer     | bytes 8 | bits 8 | items 8 | rate 8 | bits per item 8 | hashes 4 | capacity 8 | zero 1 |
package bloom
