// Package aof reads Redis' append-only files.
//
// From version 7, Redis has a directory whose manifest lists a base file and incremental files. Earlier
// versions have one file. Each file consists of an optional dump, and then commands in RESP.
//
// A command that writes a long string can be split into parts as it is read (long_strings.go).
package aof
