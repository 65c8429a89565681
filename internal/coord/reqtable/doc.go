// Package reqtable owns the memory of the notes.
//
// A note is an entry of the table (hinted handoff). Each key that some copy is owed has one. It
// says which version that is, and which copies are owed it: one or several. There may be millions
// of notes, so they are packed: one with a key of 16 bytes takes 56 bytes.
package reqtable
