package kv

// FormatLevel says which kinds of records a store may hold, and so which releases can run it. It never falls.
type FormatLevel uint8

// The format levels. Each includes those before it, and has a row in traitsByLevel.
//
// A release freezes its levels: 0.7.0 runs every store of level 4, so that level gains no type, record or
// journal row. What is new belongs to a new level. Until a release freezes that, no build may misread
// the data of a later one. So a change raises its disk format (internal/sys/diskformat) or the link protocol,
// unless earlier builds refuse what it adds, as a new type or kind of row, or leave it intact.
const (
	LevelStrings     FormatLevel = iota
	LevelCollections             // collections, their pages, and SWAPDB
	LevelDocuments               // JSON documents and paged strings
	LevelSites                   // the roles of a standby and of a demoted store; the journal's group rows; Bloom filters
	LevelEdits                   // deltas on the link and in the log; an archive with renewals, which continues through a promotion

	NewestLevel = LevelEdits
)

// LevelTraits describes what a format level needs.
type LevelTraits struct {
	Release  string // first release that supports it
	Records  string // what it adds, for messages
	Protocol uint16 // oldest link protocol that supports it
	// The numbers of its disk formats: see internal/sys/diskformat.
	ServerFormat, RouterFormat int
}

var traitsByLevel = [NewestLevel + 1]LevelTraits{
	LevelStrings:     {"0.1.0", "strings", 5, 1, 2},
	LevelCollections: {"0.3.0", "hashes, lists, sets and sorted sets", 8, 3, 4},
	LevelDocuments:   {"0.5.0", "JSON documents and paged strings", 10, 4, 5},
	LevelSites:       {"0.6.0", "search, Bloom filters and standby sites", 12, 5, 6},
	LevelEdits:       {"0.7.0", "edits and switchovers without a copy", 13, 6, 7},
}

// Traits returns the description of a level up to NewestLevel.
func (l FormatLevel) Traits() *LevelTraits { return &traitsByLevel[l] }

// LevelOfProtocol returns the highest level that a link protocol supports.
func LevelOfProtocol(protocol uint16) FormatLevel {
	level := NewestLevel
	for level > LevelStrings && protocol < level.Traits().Protocol {
		level--
	}
	return level
}

// LevelOfRouterFormat returns the level of a router's volume that has the given disk format.
func LevelOfRouterFormat(number int) FormatLevel {
	level := NewestLevel
	for level > LevelStrings && number < level.Traits().RouterFormat {
		level--
	}
	return level
}

// Level returns the lowest format level at which database db can hold the record.
func (h Head) Level(db DB) FormatLevel {
	if db.Hidden() {
		return max(LevelCollections, h.Type.Level())
	}
	return h.Type.Level()
}

// Level returns the lowest format level that has the type.
func (t Type) Level() FormatLevel { return t.traits().level }
