package engine

import "strings"

// scanner reads the text of a query. After its first error, it is at the end of the text.
type scanner struct {
	text string
	at   int
	err  error

	params    map[string]string
	bytesUsed int // of the text, and of each use of a parameter
	// Dialect 1 has no single quotes, and its unions and lists of words bind tighter.
	firstDialect bool
}

func (s *scanner) fail(format string, args ...any) {
	if s.err == nil {
		s.err = errorf(format, args...)
	}
	s.at = len(s.text)
}

// failHere reports an error in Redis' form, with the text that follows.
func (s *scanner) failHere(what string) {
	const nearBytes = 20
	rest := s.text[s.at:]
	s.fail("%s at offset %d near %s", what, s.at, rest[:min(len(rest), nearBytes)])
}

func (s *scanner) failSyntax() { s.failHere("Syntax error") }

func (s *scanner) useBytes(n int) {
	s.bytesUsed += n
	if s.bytesUsed > maxQueryBytes {
		s.fail("ERR a query is limited to %d bytes, including its parameters", maxQueryBytes)
	}
}

// rewind returns to an earlier offset. The bytes in between count again, since each level of nesting may read them.
func (s *scanner) rewind(to int) {
	s.useBytes(s.at - to)
	if s.err == nil {
		s.at = to
	}
}

func (s *scanner) atEnd() bool { return s.at == len(s.text) }

// sees reports whether a token is next, in any case.
func (s *scanner) sees(token string) bool {
	rest := s.text[s.at:]
	return len(rest) >= len(token) && strings.EqualFold(rest[:len(token)], token)
}

// seesWord reports whether a word or a parameter is next.
func (s *scanner) seesWord() bool {
	at := s.at
	if s.sees("$") {
		at++
	}
	return at < len(s.text) && !isSeparator[s.text[at]]
}

// seesQuote reports whether a quoted text is next. A single quote within a word, or without a partner, is none.
func (s *scanner) seesQuote() bool {
	if !s.sees("'") || s.firstDialect {
		return s.sees(`"`)
	}
	inWord := s.at > 0 && !isSeparator[s.text[s.at-1]]
	return !inWord && strings.Contains(s.text[s.at+1:], "'")
}

// skipBlanks advances to the next byte that is not a blank.
func (s *scanner) skipBlanks() {
	for !s.atEnd() && strings.IndexByte(blanks, s.text[s.at]) >= 0 {
		s.at++
	}
}

// skipFiller advances to the next token. As in Redis, punctuation without a meaning counts as a blank.
func (s *scanner) skipFiller() {
	const operators = "|(){}[]:;-~*%@"
	for ; !s.atEnd(); s.at++ {
		if strings.IndexByte(operators, s.text[s.at]) >= 0 || s.seesWord() || s.seesQuote() || s.sees("=>") {
			return
		}
	}
}

// take consumes a token if it is next.
func (s *scanner) take(token string) bool {
	if !s.sees(token) {
		return false
	}
	s.at += len(token)
	return true
}

// accept consumes a token if it is next after filler.
func (s *scanner) accept(token string) bool {
	s.skipFiller()
	return s.take(token)
}

func (s *scanner) expect(token string) {
	if !s.accept(token) {
		s.failSyntax()
	}
}

// readUntil returns the text before the first byte that ends it and is not escaped. It keeps the backslashes.
func (s *scanner) readUntil(ends func(c byte) bool) string {
	start := s.at
	for ; !s.atEnd() && !ends(s.text[s.at]); s.at++ {
		if s.text[s.at] == '\\' && s.at+1 < len(s.text) {
			s.at++
		}
	}
	return s.text[start:s.at]
}

func oneOf(set string) func(c byte) bool {
	return func(c byte) bool { return strings.IndexByte(set, c) >= 0 }
}

func endsWord(c byte) bool { return isSeparator[c] }

func unescape(text string) string {
	b := make([]byte, 0, len(text))
	for i := 0; i < len(text); i++ {
		if text[i] == '\\' && i+1 < len(text) {
			i++
		}
		b = append(b, text[i])
	}
	return string(b)
}

// readQuoted returns the text between the quote that is next and its partner, with its backslashes.
func (s *scanner) readQuoted() string {
	quote := s.text[s.at : s.at+1]
	s.at++
	text := s.readUntil(oneOf(quote))
	if !s.take(quote) {
		s.failSyntax()
	}
	return text
}

func (s *scanner) readName() string {
	name := s.readUntil(endsWord)
	if name == "" {
		s.failSyntax()
	}
	return unescape(name)
}

// readWord returns the next word, or the value of the next parameter. That value is never parsed.
func (s *scanner) readWord() string {
	if s.accept("$") {
		return s.readParam()
	}
	return s.readName()
}

// readJoinedWords returns the rest of a name such as INV-1001 or gpt-3.5-turbo, after its first word. It consumes
// nothing unless a digit follows one of the hyphens, because they are negations otherwise.
func (s *scanner) readJoinedWords() (words []string) {
	start := s.at
	hasNumber := false
	for s.at+1 < len(s.text) {
		next := s.text[s.at+1]
		isDigit := '0' <= next && next <= '9'
		isHyphen := s.sees("-") && !isSeparator[next]
		isDecimalPoint := s.sees(".") && isDigit && hasNumber
		if !isHyphen && !isDecimalPoint || len(words) > maxQueryTerms {
			break
		}
		hasNumber = hasNumber || isDigit
		s.at++
		words = append(words, s.readName())
	}
	if !hasNumber {
		s.rewind(start)
		return nil
	}
	return words
}

// readParam returns the value of the parameter whose name is next.
func (s *scanner) readParam() string {
	name := s.readName()
	value, known := s.params[name]
	if !known {
		s.fail("No such parameter `%s`", name)
	}
	s.useBytes(len(value))
	return value
}

// readValue returns the text up to a blank, a bracket or an arrow, or the value of a parameter.
func (s *scanner) readValue() string {
	s.skipBlanks()
	if s.take("$") {
		return s.readParam()
	}
	value := s.readUntil(oneOf(blanks + ",;|()[]{}="))
	if value == "" {
		s.failSyntax()
	}
	return unescape(value)
}

// readNumber returns a number, which may be infinite, or a parameter with an optional sign.
func (s *scanner) readNumber() float64 {
	s.skipBlanks()
	sign := 1.0
	if s.sees("-$") {
		sign = -1
	}
	if s.sees("-$") || s.sees("+$") {
		s.at++
	}
	start := s.at
	text := s.readValue()
	number, ok := parseNumber(text)
	if !ok {
		s.fail("Syntax error at offset %d near %s: expected a number", start, text)
	}
	return sign * number
}
