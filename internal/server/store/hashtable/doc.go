// Package hashtable implements the ordered, open-addressing hash table behind keydir and valuecache.
//
// Slots are sorted by tag, which is a part of the key's hash, with gaps between them. The leading bits of a
// tag select its home slot. On a collision the entry goes into a later slot, with no gap between it and its
// home (linear probing). A lookup therefore reads a few adjacent slots.
package hashtable
