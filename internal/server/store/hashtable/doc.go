// Package hashtable owns the tables that find records by their keys' hashes.
//
// Cells are in the order of the tags, with gaps between them. A tag chooses a cell by its leading
// bits. If that one is taken, the record has one of those behind it, without a gap before it. So a
// search reads a few cells that lie together.
package hashtable
