// Package spec provides the command table: the arity, flags, key positions, syntax and summary of every
// command. It has no handlers. Package command binds those of the commands on keys to its rows, and package
// resp binds the others.
//
// The rows are the lines of commands.txt.
package spec
