// Package casefile owns tables of rules in text, which tests run.
//
// A line of such a table is a case: what happens, an arrow, and what follows. Comments begin with #.
//
//	# An older version pays nothing.
//	write v2 | confirm 0 | note 1 | confirm 1 v1   → v2 is owed to 1
package casefile
