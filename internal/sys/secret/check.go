package secret

import (
	"errors"
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Check returns a warning if a password looks as if it contains characters by mistake. The password is not
// changed: if they were intended, removing them would lock the clients out.
func Check(text string) error {
	first, size := utf8.DecodeRuneInString(text)
	last, _ := utf8.DecodeLastRuneInString(text)
	switch {
	case !utf8.ValidString(text) || strings.ContainsRune(text, utf8.RuneError):
		return errors.New("is not UTF-8")
	case invisible(first) || invisible(last):
		return errors.New("begins or ends with a space, a line ending or an invisible character")
	case len(text) > size && strings.ContainsRune(quotes, first) && strings.ContainsRune(quotes, last):
		return errors.New("is enclosed in quotes, which count as part of it")
	}
	for _, r := range text {
		if unicode.IsControl(r) {
			return fmt.Errorf("has the control character %U", r)
		}
	}
	return nil
}

const quotes = "\"'`“”„‘’‚«»"

func invisible(r rune) bool {
	return unicode.IsSpace(r) || !unicode.IsGraphic(r) && !unicode.IsControl(r)
}
