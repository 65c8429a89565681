// Package casefile runs data-driven tests from text files.
//
// Each line is a case: the events, an arrow, and the expected result. Comments begin with #.
//
//	# Confirming an older version does not clear the hint.
//	write v2 | confirm 0 | note 1 | confirm 1 v1   → v2 is owed to 1
package casefile
