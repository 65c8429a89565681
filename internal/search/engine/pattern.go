package engine

import (
	"bytes"
	"unicode/utf8"

	"github.com/agnivade/levenshtein"
)

// pattern selects terms of a dictionary.
type pattern struct {
	kind  patternKind
	text  []byte
	stem  []byte // if not nil, an exact pattern also selects the other forms of its word
	edits int    // of a fuzzy pattern
}

type patternKind uint8

const (
	exactPattern patternKind = iota
	prefixPattern
	suffixPattern
	infixPattern
	wildcardPattern // the text has * and ?, and backslashes before literal ones
	fuzzyPattern
)

func newAffix(text string, leadingStar, trailingStar bool) pattern {
	p := pattern{text: []byte(text)}
	switch {
	case leadingStar && trailingStar:
		p.kind = infixPattern
	case leadingStar:
		p.kind = suffixPattern
	case trailingStar:
		p.kind = prefixPattern
	}
	return p
}

func (p pattern) inLowerCase() pattern {
	p.text = appendLower(nil, p.text)
	return p
}

// expand returns all terms that a pattern selects, in ascending order. Unless it is exact, it scans the dictionary.
func (p *pattern) expand(d *dictionary, b *budget) (terms []uint32) {
	b.spend(10 * termCost)
	if p.kind == exactPattern {
		if term, found := d.terms.find(p.text); found {
			terms = append(terms, term)
		}
		if p.stem != nil && d.stems != nil {
			terms = d.stems.appendForms(terms, p.stem)
		}
		return sortDistinct(terms)
	}
	for term := range uint32(len(d.postings)) {
		text := d.terms.text(term) // empty for a free number
		if !b.spend(termCost + len(text)) {
			break
		}
		if len(text) > 0 && p.matches(text, b) {
			terms = append(terms, term)
		}
	}
	return terms
}

func (p *pattern) matches(text []byte, b *budget) bool {
	switch p.kind {
	case prefixPattern:
		return bytes.HasPrefix(text, p.text)
	case suffixPattern:
		return bytes.HasSuffix(text, p.text)
	case infixPattern:
		return bytes.Contains(text, p.text)
	case wildcardPattern:
		return matchWildcard(p.text, text, b)
	}
	difference := utf8.RuneCount(text) - utf8.RuneCount(p.text)
	if max(difference, -difference) > p.edits || !b.spend(2*len(text)*len(p.text)) {
		return false
	}
	return levenshtein.ComputeDistance(string(p.text), string(text)) <= p.edits
}

// matchWildcard differs from the globs of KEYS: ? is a whole character, and there are no classes. After a mismatch,
// it backtracks only to the last star, which can absorb whatever an earlier one could.
func matchWildcard(wildcard, text []byte, b *budget) bool {
	var afterStar, resume []byte
	starred := false
	for len(text) > 0 && b.spend(2) {
		_, size := utf8.DecodeRune(text)
		escape := 0
		if len(wildcard) > 1 && wildcard[0] == '\\' {
			escape = 1
		}
		switch {
		case len(wildcard) > 0 && wildcard[0] == '*':
			wildcard = wildcard[1:]
			starred = true
			afterStar, resume = wildcard, text
		case len(wildcard) > 0 && wildcard[0] == '?':
			wildcard, text = wildcard[1:], text[size:]
		case bytes.HasPrefix(wildcard[escape:], text[:size]):
			wildcard, text = wildcard[escape+size:], text[size:]
		case starred:
			_, absorbed := utf8.DecodeRune(resume)
			resume = resume[absorbed:]
			wildcard, text = afterStar, resume
		default:
			return false
		}
	}
	return len(bytes.TrimLeft(wildcard, "*")) == 0
}
