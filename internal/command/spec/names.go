package spec

import (
	"slices"
	"strings"
)

// Names says which commands clients and scripts can call, and under which names. The zero value has them all.
type Names struct {
	Renamed Renamed
	Modules ModuleAccess
}

// Renamed implements rename-command. It maps a lower-case name that clients send to the command that it
// stands for, or to "" if the name is unknown to them.
type Renamed map[string]string

// ModuleAccess is the set of reasons for which clients don't see commands that Redis has in modules, or
// only in its later versions.
//
// Hidden commands are unknown, and do not merely fail, because applications detect JSON by that error. Dapr
// then stores its state in documents, and no longer reads the hashes that it wrote before.
type ModuleAccess uint8

// The empty set, and the reasons.
const (
	AllVisible       ModuleAccess = 0
	JSONTurnedOff    ModuleAccess = 1 // by a setting
	JSONNeedsLevel   ModuleAccess = 2 // the store's format level has no documents
	BloomNeedsLevel  ModuleAccess = 4 // the store's format level has no Bloom filters
	StreamsNeedLevel ModuleAccess = 8 // the store's format level has no idempotent producers, and no XNACK

	SearchNeedsLevel ModuleAccess = 16 // the store's format level has no search
	SearchAbsent     ModuleAccess = 32 // the process can't run an indexer
)

// SearchGroup is the group of FT.*.
const SearchGroup = "search"

// Lookup is like the function Lookup, for a command from a client or a script. It replaces a new name in argv
// with the original, so that no log shows it.
func (n Names) Lookup(argv [][]byte) *Row {
	if len(n.Renamed) > 0 {
		if original, ok := n.Renamed[strings.ToLower(string(argv[0]))]; original != "" {
			argv[0] = []byte(original)
		} else if ok {
			return nil
		}
	}
	row := Lookup(argv)
	if n.Modules.Hides(row) {
		return nil
	}
	return row
}

// HidesGroup reports whether a group of commands is hidden, and with it the ACL category of the same name.
func (a ModuleAccess) HidesGroup(group string) bool {
	switch group {
	case "json":
		return a&(JSONTurnedOff|JSONNeedsLevel) != 0
	case "bloom":
		return a&BloomNeedsLevel != 0
	case SearchGroup:
		return a&(SearchNeedsLevel|SearchAbsent) != 0
	}
	return false
}

// Hides reports whether a command is hidden. row may be nil.
func (a ModuleAccess) Hides(row *Row) bool {
	if row == nil {
		return false
	}
	return a.HidesGroup(row.Group) || a&StreamsNeedLevel != 0 && row.isLateStreamCommand() ||
		a&SearchNeedsLevel != 0 && row.servesIndexer()
}

// servesIndexer reports whether the command is one with which the indexer follows the documents.
func (r *Row) servesIndexer() bool {
	return r.Name == "ds|changes" || r.Name == "ds|document" || r.Name == "ds|heads" || r.Name == "ds|seal"
}

// VisibleArgs returns the syntax of a command, without the options that are hidden.
func (a ModuleAccess) VisibleArgs(row *Row) []Arg {
	if a&StreamsNeedLevel == 0 || row.Name != "xadd" {
		return row.Args
	}
	return slices.DeleteFunc(slices.Clone(row.Args), func(arg Arg) bool { return arg.Name == "idmp" })
}

// isLateStreamCommand reports whether the command is one that streams have from kv.LevelSites on.
func (r *Row) isLateStreamCommand() bool {
	return r.Name == "xcfgset" || r.Name == "xidmprecord" || r.Name == "xnack"
}

// Remedy returns the text that ends the error for an unknown command. It is "" unless argv names a hidden one, or
// one that search lacks.
func (a ModuleAccess) Remedy(argv [][]byte) string {
	row := Lookup(argv[:1])
	switch {
	case row == nil && strings.EqualFold(Clip(argv[0], len("ft.")), "ft.") && !a.HidesGroup(SearchGroup):
		return "(search has only FT.CREATE, FT.SEARCH, FT.AGGREGATE, FT.CURSOR, FT.INFO, FT.DROPINDEX and FT._LIST)"
	case !a.Hides(row):
		return ""
	case row.Group == SearchGroup && a&SearchAbsent != 0:
		return "(an embedded store has no search)"
	case row.Group == SearchGroup:
		return "(this store has an older format without search: dsctl upgrade-format raises it)"
	case row.isLateStreamCommand():
		return "(this store has an older format without this command: dsctl upgrade-format raises it)"
	case row.Group == "bloom":
		return "(this store has an older format without Bloom filters: dsctl upgrade-format raises it)"
	case a&JSONTurnedOff != 0:
		return "(JSON is turned off by --json-commands=false)"
	}
	return "(this store has an older format without JSON: dsctl upgrade-format raises it)"
}
