package redisconf

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// SaveRule asks for a dump once the last one is this old, and lacks this many changes.
type SaveRule struct{ Seconds, Changes int64 }

// SaveRules is the value of the directive save.
type SaveRules []SaveRule

// DefaultSaveRules returns the rules of a Redis without the directive.
func DefaultSaveRules() SaveRules { return SaveRules{{3600, 1}, {300, 100}, {60, 10_000}} }

// String returns the rules as CONFIG GET shows them.
func (rules SaveRules) String() string {
	var pairs []string
	for _, r := range rules {
		pairs = append(pairs, fmt.Sprint(r.Seconds, " ", r.Changes))
	}
	return strings.Join(pairs, " ")
}

// ParseSaveRules parses pairs of seconds and changes.
func ParseSaveRules(text string) (rules SaveRules, ok bool) {
	words := strings.Fields(text)
	for ; len(words) >= 2; words = words[2:] {
		seconds, secondsErr := strconv.ParseInt(words[0], 10, 64)
		changes, changesErr := strconv.ParseInt(words[1], 10, 64)
		if secondsErr != nil || changesErr != nil || seconds < 1 || changes < 0 {
			return nil, false
		}
		rules = append(rules, SaveRule{seconds, changes})
	}
	return rules, len(words) == 0
}

// Persistence says which files a Redis writes.
type Persistence struct {
	Rules              SaveRules
	AppendOnly         bool
	IsAppendOnlyChosen bool     // a directive has set AppendOnly
	Notes              []string // about the directives that are not applied
}

// CutPersistence applies save and appendonly, and returns the directives that remain for Translate. As in
// Redis, the first save replaces the default rules, later ones add to it, and an empty one removes all.
func CutPersistence(list []Directive) (p Persistence, rest []Directive) {
	hasRules := false
	for _, d := range list {
		text := strings.TrimSpace(strings.Join(d.Args, " "))
		rules, valid := ParseSaveRules(text)
		switch {
		case d.Name != "save" && d.Name != "appendonly", hasStrayWords(d):
			rest = append(rest, d)
		case d.Name == "appendonly":
			p.AppendOnly = strings.EqualFold(text, "yes")
			p.IsAppendOnlyChosen = true
		case slices.Contains([]string{"", `""`, "''"}, text):
			p.Rules, hasRules = nil, true
		case valid:
			p.Rules, hasRules = append(p.Rules, rules...), true
		default:
			p.Notes = append(p.Notes, d.origin()+": not applied: it needs pairs of seconds and changes")
		}
	}
	if !hasRules {
		p.Rules = DefaultSaveRules()
	}
	return p, rest
}
