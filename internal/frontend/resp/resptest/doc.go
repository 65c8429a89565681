// Package resptest owns a stand-in for the router behind a session.
//
// It is a map in memory that answers every request at once. Shown is the form in which tests compare
// answers.
package resptest
