package command

import (
	"bytes"
	"slices"

	"github.com/distributedstorage/ds/internal/command/spec"
	"github.com/distributedstorage/ds/internal/kv/hashslot"
)

// sortOptions holds the arguments of SORT after the key.
type sortOptions struct {
	descending, alpha bool
	unsorted          bool  // a BY pattern has no *
	offset, count     int64 // a negative count means no limit
	by                *keyPattern
	gets              []keyPattern
	storeAt           int // the index of the destination in the arguments plus 1, or 0
	patterns          []sortPattern
}

// sortPattern is an option of SORT that needs permission to read any key: GET, or BY with a *.
type sortPattern struct {
	Option  string // "BY" or "GET"
	Pattern []byte
}

// parse returns an error reply, or "".
func (o *sortOptions) parse(args [][]byte, mayStore bool) string {
	o.count = -1
	for i := 0; i < len(args); i++ {
		switch word, left := args[i], len(args)-i-1; {
		case EqualFold(word, "asc"), EqualFold(word, "desc"):
			o.descending = EqualFold(word, "desc")
		case EqualFold(word, "alpha"):
			o.alpha = true
		case EqualFold(word, "limit") && left >= 2:
			var a Args
			if text := parseNumbers(&a, args[i+1], args[i+2]); text != "" {
				return text
			}
			o.offset, o.count, i = a.N, a.M, i+2
		case EqualFold(word, "store") && left >= 1 && mayStore:
			i++
			o.storeAt = i + 1
		case EqualFold(word, "by") && left >= 1:
			i++
			if o.by = new(parseKeyPattern(args[i])); o.by.namesKey {
				o.patterns = append(o.patterns, sortPattern{"BY", args[i]})
			} else {
				o.unsorted = true
			}
		case EqualFold(word, "get") && left >= 1:
			i++
			o.gets, o.patterns = append(o.gets, parseKeyPattern(args[i])), append(o.patterns, sortPattern{"GET", args[i]})
		default:
			return ErrSyntax
		}
	}
	return ""
}

// sortPatterns returns the patterns of a SORT or SORT_RO command, up to its first invalid argument.
func sortPatterns(argv [][]byte) []sortPattern {
	var o sortOptions
	o.parse(argv[2:], true)
	return o.patterns
}

// checkSortSlots returns the error reply for a SORT that a cluster does not allow, or "". A pattern needs the
// hash tag of the sorted key's slot before its *.
func checkSortSlots(argv [][]byte) string {
	for _, option := range sortPatterns(argv) {
		p := parseKeyPattern(option.Pattern)
		_, rest, _ := bytes.Cut(p.prefix, []byte("{"))
		if p.namesKey && (bytes.IndexByte(rest, '}') < 1 || hashslot.Of(p.prefix) != hashslot.Of(argv[1])) {
			return "ERR " + option.Option + " option of SORT denied in Cluster mode when keys formed by the pattern may be in different slots."
		}
	}
	return ""
}

// sortFindsKeys implements Command.FindsKeys.
func sortFindsKeys(argv [][]byte) bool {
	return slices.ContainsFunc(sortPatterns(argv), func(p sortPattern) bool { return parseKeyPattern(p.Pattern).namesKey })
}

// keyPattern is a parsed argument of BY or GET: "#", "prefix*suffix" or "prefix*suffix->field". Any other
// pattern matches nothing.
type keyPattern struct {
	self, namesKey        bool
	prefix, suffix, field []byte
}

// parseKeyPattern looks for the special characters only up to the first zero byte, as Redis does.
func parseKeyPattern(pattern []byte) keyPattern {
	text := spec.CString(pattern)
	star := bytes.IndexByte(text, '*')
	if star < 0 {
		return keyPattern{self: string(text) == "#"}
	}
	p := keyPattern{namesKey: true, prefix: pattern[:star], suffix: pattern[star+1:]}
	if suffix, field, _ := bytes.Cut(text[star+1:], []byte("->")); len(field) > 0 {
		p.suffix, p.field = suffix, p.suffix[len(suffix)+len("->"):]
	}
	return p
}
