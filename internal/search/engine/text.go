package engine

import (
	"bytes"
	"cmp"
	"iter"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/blevesearch/snowballstem"
	"github.com/blevesearch/snowballstem/english"
)

// wordSet holds words in lower case.
type wordSet map[string]bool

var defaultStopwords = newWordSet(strings.Fields("a is the an and are as at be but by for if in into it no not of " +
	"on or such that their then there these they this to was will with"))

func newWordSet(words []string) wordSet {
	set := wordSet{}
	for _, word := range words {
		set[toLower(word)] = true
	}
	return set
}

// isSeparator marks the bytes that end a word: blanks, control characters, and punctuation other than _ and \.
var isSeparator = func() (table [256]bool) {
	for c := range byte(' ') {
		table[c] = true
	}
	for _, c := range " ,.<>{}[]\"':;!@#$%^&*()-+=~|/?`" {
		table[c] = true
	}
	return table
}()

// splitWords iterates over the words of a text in lower case, without the stopwords. A backslash keeps a separator in
// its word. Each word is valid until the next.
func splitWords(text []byte, stopwords wordSet) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		var word, lower []byte
		for i := 0; i < len(text); i++ {
			word = word[:0]
			for ; i < len(text) && !isSeparator[text[i]]; i++ {
				if text[i] == '\\' && i+1 < len(text) {
					i++
				}
				word = append(word, text[i])
			}
			lower = appendLower(lower[:0], word)
			if len(lower) > 0 && !stopwords[string(lower)] && !yield(lower) {
				return
			}
		}
	}
}

// splitTags passes the tags of a value to use, as the dictionary has them. Each tag is valid until the next.
func (f *field) splitTags(value []byte, buffer *[]byte, use func(tag []byte)) {
	for more := true; more; {
		tag := value
		more = false
		if f.separator != "" {
			tag, value, more = bytes.Cut(value, []byte(f.separator))
			tag = bytes.Trim(tag, blanks)
		}
		if !f.has(caseSensitive) {
			*buffer = appendLower((*buffer)[:0], tag)
			tag = *buffer
		}
		if len(tag) > 0 || f.has(indexEmpty) {
			use(tag)
		}
	}
}

const blanks = " \t\r\n"

// appendLower appends a text in lower case. Unlike bytes.ToLower, it keeps the bytes that are not UTF-8, so that
// binary tags stay distinct.
func appendLower(b, text []byte) []byte {
	for len(text) > 0 {
		r, size := decodeLower(text)
		if size == 1 {
			b = append(b, byte(r))
		} else {
			b = utf8.AppendRune(b, r)
		}
		text = text[size:]
	}
	return b
}

// decodeLower returns the first character of a text in lower case, or its first byte if that is not UTF-8.
func decodeLower(text []byte) (r rune, size int) {
	c := text[0]
	if 'A' <= c && c <= 'Z' {
		return rune(c - 'A' + 'a'), 1
	}
	if c < utf8.RuneSelf {
		return rune(c), 1
	}
	r, size = utf8.DecodeRune(text)
	if size == 1 {
		return rune(c), 1
	}
	return unicode.ToLower(r), size
}

func toLower(s string) string { return string(appendLower(nil, []byte(s))) }

// compareLower compares two texts as if they were in lower case.
func compareLower(a, b []byte) int {
	for len(a) > 0 && len(b) > 0 {
		runeA, sizeA := decodeLower(a)
		runeB, sizeB := decodeLower(b)
		if runeA != runeB {
			return cmp.Compare(runeA, runeB)
		}
		a, b = a[sizeA:], b[sizeB:]
	}
	return cmp.Compare(len(a), len(b))
}

// The lengths of the words that are stemmed. The lower bound is Redis', and applies only to documents. No English word
// reaches the upper one.
const minStemmedBytes, maxStemmedBytes = 4, 64

// stem returns what a word in lower case has in common with its other forms.
func stem(word []byte) []byte {
	if len(word) > maxStemmedBytes || !utf8.Valid(word) {
		return word
	}
	env := snowballstem.NewEnv(string(word))
	english.Stem(env)
	return []byte(env.Current())
}

// stemStored is stem for a word of a document.
func stemStored(word []byte) []byte {
	if len(word) < minStemmedBytes {
		return word
	}
	return stem(word)
}
