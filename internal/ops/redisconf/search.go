package redisconf

import (
	"errors"
	"fmt"
	"strings"
)

// searchArguments has the directive for each argument of RediSearch that affects results.
var searchArguments = map[string]string{
	"default_dialect": "search-default-dialect", "default_scorer": "search-default-scorer", "extload": "search-ext-load",
	"minstemlen": "search-min-stem-len", "multi_text_slop": "search-multi-text-slop",
}

// fixedSearchValues has the store's value for each directive that affects results and that it can't apply. Another
// value gives only a warning, because releases without search start with it.
var fixedSearchValues = map[string]string{
	"search-default-scorer": "BM25STD", "search-ext-load": "", "search-min-stem-len": "4", "search-multi-text-slop": "100",
}

// warnOfSearchValue adds a warning if the store would give other results than a Redis with this value.
func (t *Translation) warnOfSearchValue(d Directive, name, value string) {
	own, isFixed := fixedSearchValues[name]
	if !isFixed || strings.EqualFold(value, own) {
		return
	}
	const warning = "%s: not applied: searches work as with %s %q, so their results may differ from those of your Redis"
	t.Notes = append(t.Notes, fmt.Sprintf(warning, d.origin(), name, own))
}

// addSearchArguments treats the arguments of RediSearch like the directives that have replaced them.
func (t *Translation) addSearchArguments(d Directive) error {
	for i, word := range d.Args {
		name := searchArguments[strings.ToLower(word)]
		switch {
		case name == "":
		case i+1 == len(d.Args):
			return errors.New("the argument " + word + " needs a value")
		case flagNames[name] != "":
			t.setFlag(d, flagNames[name], d.Args[i+1])
		default:
			t.warnOfSearchValue(d, name, d.Args[i+1])
		}
	}
	return nil
}
