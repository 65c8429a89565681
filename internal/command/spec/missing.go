package spec

import (
	"slices"
	"strings"
)

// MissingGroup is a set of commands that the store lacks for the same reason.
type MissingGroup struct {
	Names  []string // lower case; "module|load" for a subcommand
	Reason string
}

// Missing lists the commands of Redis 7.4 and Valkey 8 that the store lacks. Those of modules and of later
// versions are unknown commands, as they are there, because clients detect features by that error.
var Missing = []MissingGroup{
	{strings.Fields("failover psync"), "the store has its own replication; dsctl backup exports its data"},
	{strings.Fields("module|load module|loadex module|unload"), "the store can't load modules"},
	{strings.Fields("debug pfdebug pfselftest"), "the store does not have the internals of Redis"},
	{strings.Fields("script|debug"), "the store has no Lua debugger"},
	{strings.Fields("restore-asking"), "slots never move; use RESTORE"},
	{strings.Fields("cluster|slot-stats"), "the store keeps no statistics by slot"},
}

// MissingReason returns why the store lacks a command or subcommand, or "" if Missing does not list it.
func MissingReason(name string) string {
	for _, group := range Missing {
		if slices.Contains(group.Names, name) {
			return group.Reason
		}
	}
	return ""
}

// MissingError returns the error reply if argv names a command or subcommand in Missing, and otherwise "".
func MissingError(argv [][]byte) string {
	name := ""
	for _, word := range argv[:min(len(argv), 2)] {
		name += strings.ToLower(Clip(word, MaxQuotedArg))
		if reason := MissingReason(name); reason != "" {
			return "ERR " + strings.ToUpper(strings.ReplaceAll(name, "|", " ")) + " is not supported: " + reason
		}
		name += "|"
	}
	return ""
}
