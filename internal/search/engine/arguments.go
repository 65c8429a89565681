package engine

import (
	"math"
	"strconv"
	"strings"
)

// arguments reads the arguments of a command. It remembers the first error, after which it has no more arguments.
type arguments struct {
	rest []string
	err  error
}

func (a *arguments) fail(format string, args ...any) {
	a.adopt(errorf(format, args...))
}

// adopt fails with err, unless that is nil.
func (a *arguments) adopt(err error) {
	if a.err == nil && err != nil {
		a.err = err
		a.rest = nil
	}
}

func (a *arguments) refuse(option string) { a.fail("ERR the option %s is not supported", option) }

func (a *arguments) more() bool { return len(a.rest) > 0 }

// next returns the next argument, which belongs to the named option.
func (a *arguments) next(option string) string {
	if !a.more() {
		a.fail("Bad arguments for %s: Expected an argument, but none provided", option)
		return ""
	}
	s := a.rest[0]
	a.rest = a.rest[1:]
	return s
}

func (a *arguments) nextKeyword(option string) string { return strings.ToUpper(a.next(option)) }

// accept consumes the next argument if it is the keyword.
func (a *arguments) accept(keyword string) bool {
	if !a.more() || !strings.EqualFold(a.rest[0], keyword) {
		return false
	}
	a.rest = a.rest[1:]
	return true
}

// nextCount returns a whole number that is not negative. Larger ones than any index has rows become math.MaxInt32.
func (a *arguments) nextCount(option string) int {
	s := a.next(option)
	n, ok := parseCount(s)
	if !ok {
		a.fail("Bad arguments for %s: `%s` is not a non negative integer", option, s)
	}
	return n
}

// nextWeight returns a finite number that is not negative.
func (a *arguments) nextWeight(option string) float64 {
	s := a.next(option)
	f, ok := parseWeight(s)
	if !ok {
		a.fail("Bad arguments for %s: `%s` is not a non negative number", option, s)
	}
	return f
}

// nextList reads a count, and returns that many arguments.
func (a *arguments) nextList(option string) []string {
	n := a.nextCount(option)
	if n > len(a.rest) {
		a.fail("Bad arguments for %s: Expected an argument, but none provided", option)
		return nil
	}
	list := a.rest[:n:n]
	a.rest = a.rest[n:]
	return list
}

// expectEnglish reads the argument of LANGUAGE.
func (a *arguments) expectEnglish() {
	language := a.next("LANGUAGE")
	if !strings.EqualFold(language, "english") {
		a.refuse("LANGUAGE " + language)
	}
}

func parseCount(s string) (n int, ok bool) {
	u, err := strconv.ParseUint(s, 10, 64)
	if err != nil {
		return 0, false
	}
	return int(min(u, math.MaxInt32)), true
}

func parseNumber(s string) (f float64, ok bool) {
	f, err := strconv.ParseFloat(s, 64)
	return f, err == nil && !math.IsNaN(f)
}

// parseWeight accepts only numbers that are small enough for the arithmetic of a score.
func parseWeight(s string) (f float64, ok bool) {
	f, ok = parseNumber(s)
	return f, ok && f >= 0 && f <= math.MaxFloat32
}

func countBytes(list []string) (n int) {
	for _, s := range list {
		n += len(s) + 1
	}
	return n
}
