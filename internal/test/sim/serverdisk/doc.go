// Package serverdisk owns the disks of simulated servers.
//
// A disk is a volume of the simple model. Or it is one as servers have it, on a file system that
// forgets what was not synced, or any part of it, with the model beside it. Then whatever the store
// answers, and whatever it brings back after a crash, must be what the model says (twin.go). The
// store does its upkeep in the calls that make it due, so that the same calls leave the same bytes.
package serverdisk
