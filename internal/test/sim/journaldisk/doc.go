// Package journaldisk owns the disk of a simulated router's journal.
//
// It is a simple model of rows. Or it is the real journal, on a file system that forgets or tears
// what was not synced, with the model beside it. Then whatever the journal reports, and whatever it
// brings back after a crash, must be what the model says (twin.go).
package journaldisk
