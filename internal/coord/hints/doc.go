// Package hints owns what copies are owed.
//
// If a copy lacks the newest record of a key, a note says so, in a table in memory and in the
// journal (hinted handoff). If there are too many notes, those of a partition become one mark. The
// copy is then dirty there: it may lack anything (dirty region log).
//
// Notes and marks are never just dropped. A note ends when the copy has the record, when a flush
// has emptied the database, or when a mark takes its place. A mark ends when a comparison has found
// the copy equal to one that has missed nothing, or to all others.
//
// It also knows which versions are settled, also after a crash of the router (settled.go).
package hints
