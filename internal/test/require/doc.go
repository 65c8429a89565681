// Package require provides the steps that end a test if they fail: a check of an error or a value, a wait for
// a condition, and opening a file or a loopback port. It imports only the standard library, so the tests of
// every layer can use it.
//
// Every wait for a condition goes through [Poll], whose [Clock] does not count the stalls of a busy machine.
package require
