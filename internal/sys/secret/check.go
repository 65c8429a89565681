package secret

import (
	"errors"
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Check describes the part of a password that is probably there by mistake, for a warning. The password
// stays as it is: if that part was intended, removing it would lock the clients out.
func Check(text string) error {
	first, size := utf8.DecodeRuneInString(text)
	last, _ := utf8.DecodeLastRuneInString(text)
	switch {
	case !utf8.ValidString(text) || strings.ContainsRune(text, utf8.RuneError):
		return errors.New("is not UTF-8")
	case unseen(first) || unseen(last):
		return errors.New("begins or ends with a space, a line ending or an invisible character")
	case len(text) > size && strings.ContainsRune(quotes, first) && strings.ContainsRune(quotes, last):
		return errors.New("has quotes around it, which are a part of it")
	}
	for _, r := range text {
		if unicode.IsControl(r) {
			return fmt.Errorf("has the control character %U", r)
		}
	}
	return nil
}

const quotes = "\"'`“”„‘’‚«»"

func unseen(r rune) bool { return unicode.IsSpace(r) || !unicode.IsGraphic(r) && !unicode.IsControl(r) }
