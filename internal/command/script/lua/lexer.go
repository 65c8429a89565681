package lua

import (
	"fmt"
	"strings"
)

// The kinds of tokens. That of a keyword or an operator is its text.
const (
	nameToken   = "<name>"
	numberToken = "<number>"
	stringToken = "<string>"
	endToken    = "<eof>"
)

type token struct {
	kind  string
	text  string // as in the source, but with escapes resolved
	quote int    // length of each delimiter of a string
}

// lexer splits a source into tokens. Its errors, and those of the parser, are worded as in Lua 5.1.
type lexer struct {
	vm            *VM
	source, chunk string
	at            int
	line          int32 // at the end of token
	lastLine      int32 // at the end of the token before it
	lastKind      string
	token
}

func isKeyword(word string) bool {
	switch word {
	case "and", "break", "do", "else", "elseif", "end", "false", "for", "function", "if", "in", "local", "nil",
		"not", "or", "repeat", "return", "then", "true", "until", "while":
		return true
	}
	return false
}

func (vm *VM) failSyntax(chunk string, line int32, message string) {
	vm.fail("%s:%d: %s", chunkID(chunk, syntaxIDBytes), line, message)
}

func (l *lexer) failNear(text, message string) {
	if len(text) == 1 && inClass(text[0], 'c') {
		text = fmt.Sprintf("char(%d)", text[0])
	}
	l.vm.failSyntax(l.chunk, l.line, message+" near '"+Excerpt(text)+"'")
}

// fail raises a syntax error at the current token.
func (l *lexer) fail(format string, args ...any) { l.failNear(l.text, fmt.Sprintf(format, args...)) }

func (l *lexer) peek(ahead int) byte { return byteAt(l.source, l.at+ahead) }

func isNewline(c byte) bool { return c == '\n' || c == '\r' }

func isWordByte(c byte) bool { return isLetter(c) || isDigit(c) || c == '_' }

// take consumes a character. It returns every form of a line break as \n.
func (l *lexer) take() byte {
	c := l.source[l.at]
	l.at++
	if l.vm.workEvery(l.at); !isNewline(c) {
		return c
	}
	l.at += boolToInt(isNewline(l.peek(0)) && l.peek(0) != c)
	l.line++
	return '\n'
}

func (l *lexer) skipWhile(matches func(byte) bool) {
	for l.at < len(l.source) && matches(l.source[l.at]) {
		l.take()
	}
}

// advance reads the next token.
func (l *lexer) advance() {
	l.vm.ChargeSteps(2)
	l.lastLine, l.lastKind = l.line, l.kind
	for l.skipWhile(isSpace); l.peek(0) == '-' && l.peek(1) == '-'; l.skipWhile(isSpace) {
		l.at += 2
		if n, ok := l.longBracket('['); ok {
			l.scanLongString(n, "comment")
		} else {
			l.skipWhile(func(c byte) bool { return !isNewline(c) })
		}
	}
	l.token = l.scan()
}

func (l *lexer) scan() token {
	start := l.at
	switch c := l.peek(0); {
	case l.at == len(l.source):
		return token{kind: endToken, text: endToken}
	case isDigit(c) || c == '.' && isDigit(l.peek(1)):
		return l.scanNumber()
	case isWordByte(c):
		if l.skipWhile(isWordByte); !isKeyword(l.source[start:l.at]) {
			return token{kind: nameToken, text: l.source[start:l.at]}
		}
	case c == '"' || c == '\'':
		return l.scanString()
	case c == '[' && (l.peek(1) == '[' || l.peek(1) == '='):
		n, ok := l.longBracket('[')
		if !ok {
			l.failNear(l.source[start:start+n-1], "invalid long string delimiter")
		}
		return l.scanLongString(n, "string")
	case c == '.' && l.peek(1) == '.':
		l.at += 2 + boolToInt(l.peek(2) == '.')
	default:
		l.at += 1 + boolToInt(l.peek(1) == '=' && strings.IndexByte("=~<>", c) >= 0)
	}
	return token{kind: l.source[start:l.at], text: l.source[start:l.at]}
}

func (l *lexer) scanNumber() token {
	start := l.at
	l.skipWhile(func(c byte) bool { return isDigit(c) || c == '.' })
	if l.peek(0)|0x20 == 'e' {
		l.at = skipSign(l.source, l.at+1)
	}
	l.skipWhile(isWordByte)
	text := l.source[start:l.at]
	if _, length := ParseNumber(text); length < len(text) {
		if !isKeyword(text[length:]) { // stored scripts may have "1then"
			l.failNear(text, "malformed number")
		}
		l.at = start + length
	}
	return token{kind: numberToken, text: l.source[start:l.at]}
}

// longBracket reports whether a delimiter such as [==[ comes next, and returns its length.
func (l *lexer) longBracket(bracket byte) (length int, ok bool) {
	if l.peek(0) != bracket {
		return 0, false
	}
	for length = 1; l.peek(length) == '='; length++ {
		l.vm.workEvery(length)
	}
	return length + 1, l.peek(length) == bracket
}

func (l *lexer) scanLongString(quote int, what string) token {
	b := l.vm.NewBuffer()
	b.Add(l.source[l.at : l.at+quote])
	if l.at += quote; isNewline(l.peek(0)) {
		l.take()
	}
	for {
		if n, ok := l.longBracket(']'); ok && n == quote {
			return l.finishString(&b, quote)
		}
		if l.at == len(l.source) {
			l.failNear(endToken, "unfinished long "+what)
		}
		b.AddByte(l.take())
	}
}

func (l *lexer) finishString(b *Buffer, quote int) token {
	b.Add(l.source[l.at : l.at+quote])
	l.at += quote
	text, _ := b.Finish().Str()
	return token{stringToken, text, quote}
}

func (l *lexer) scanString() token {
	b, quote := l.vm.NewBuffer(), l.take()
	for b.AddByte(quote); ; {
		switch c := l.peek(0); {
		case l.at == len(l.source):
			l.failNear(endToken, "unfinished string")
		case isNewline(c):
			l.failNear(string(b.b), "unfinished string")
		case c == quote:
			return l.finishString(&b, 1)
		case c == '\\' && l.at+1 < len(l.source):
			l.take()
			l.scanEscape(&b)
		default:
			b.AddByte(l.take())
		}
	}
}

func (l *lexer) scanEscape(b *Buffer) {
	c := l.take()
	if i := strings.IndexByte("abfnrtv", c); i >= 0 {
		c = "\a\b\f\n\r\t\v"[i]
	} else if isDigit(c) {
		n := int(c - '0')
		for i := 1; i < 3 && isDigit(l.peek(0)); i++ {
			n = 10*n + int(l.take()-'0')
		}
		if c = byte(n); n > 255 {
			l.failNear(string(b.b), "escape sequence too large")
		}
	}
	b.AddByte(c)
}
