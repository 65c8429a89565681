package resp

import (
	"bytes"
	"math"
	"strconv"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/command/spec"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
)

// parseResult is the result of one call of parser.next.
type parseResult uint8

const (
	parseIncomplete parseResult = iota // the command is incomplete
	parseEmpty                         // an empty line or array, which is ignored
	parseOK                            // a complete command; see parser.arguments
	parseTooLarge                      // a complete command that exceeds a limit; reply with parser.limitError
	parseFailed                        // a protocol error; reply with parser.protocolError, then close
)

type parseState uint8

const (
	atStart  parseState = iota
	atHeader            // before the length line of an argument
	atBody
)

type span struct{ from, to int }

const spanBytes = 16

// parser is an incremental parser of commands, either inline or as an array of bulk strings. The input may
// be split at any byte.
//
// Positions are relative to the command's first byte. On each call the caller passes the command from that
// byte on, with new input appended. The exception is a command that exceeds a limit: it is skipped, and the
// caller may drop the bytes consumed so far; see takeSkipped.
type parser struct {
	limits *Limits
	state  parseState
	argc   int // announced number of arguments
	left   int // arguments not yet parsed
	need   int // length of the current argument
	pos    int // bytes consumed
	total  int // total length of the arguments
	args   []span
	inline [][]byte

	maxString     int  // the part of Limits.MaxString that applies
	hasLongString bool // an argument needs that limit

	framesOnly    bool // every array is skipped: see Framer
	skipping      bool
	limitError    string // why the command is skipped
	protocolError string
}

// reset prepares the parser for the next command.
func (p *parser) reset() {
	p.dropLongSpans()
	p.state, p.pos, p.left, p.total, p.skipping = atStart, 0, 0, 0, false
	p.args, p.inline, p.hasLongString = p.args[:0], nil, false
}

// dropLongSpans frees the positions of a command's arguments, if they are many.
func (p *parser) dropLongSpans() {
	if cap(p.args) > maxIdleArguments {
		p.args = nil
	}
}

// heldBytes returns the memory for the positions of a partial command's arguments.
func (p *parser) heldBytes() int {
	if len(p.args) == 0 {
		return 0
	}
	return spanBytes * cap(p.args)
}

// shrink frees that memory between commands.
func (p *parser) shrink() {
	if len(p.args) == 0 {
		p.args = nil
	}
}

// takeSkipped returns the number of bytes that the caller must not pass again.
func (p *parser) takeSkipped() int {
	if !p.skipping {
		return 0
	}
	n := p.pos
	p.pos = 0
	return n
}

// next continues to parse the command at the start of b. Unauthenticated clients get Redis' tighter limits
// on the number and length of arguments.
func (p *parser) next(b []byte, authenticated bool) parseResult {
	for {
		var o parseResult
		switch p.state {
		case atStart:
			if len(b) == 0 {
				return parseIncomplete
			}
			if b[0] != '*' {
				return p.parseInline(b)
			}
			o = p.parseArrayHeader(b, authenticated)
		case atHeader:
			o = p.parseBulkHeader(b, authenticated)
		case atBody:
			o = p.parseBulkBody(b)
		}
		if o != parseOK || p.left == 0 {
			return p.finish(o)
		}
	}
}

// finish turns the completion of a skipped command into parseTooLarge.
func (p *parser) finish(o parseResult) parseResult {
	if o == parseOK && p.skipping {
		return parseTooLarge
	}
	return o
}

func (p *parser) fail(text string) parseResult {
	p.protocolError = "ERR Protocol error: " + text
	return parseFailed
}

// lineEnd returns the index of the line terminator, or -1 if there is none yet. Like Redis, it does not
// look beyond a zero byte.
func lineEnd(b []byte, marker byte) int {
	end := bytes.IndexByte(b, marker)
	if end >= 0 && bytes.IndexByte(b[:end], 0) >= 0 {
		return -1
	}
	return end
}

// parseLength parses a line of a type byte, digits and CRLF at pos. The result is parseOK, parseIncomplete
// or parseFailed. The bool reports whether the digits are a valid number.
func (p *parser) parseLength(b []byte, tooBig string) (int64, bool, parseResult) {
	line := b[p.pos:]
	end := bytes.IndexByte(line, '\r')
	n, ok := int64(0), false
	if end > 0 {
		n, ok = command.ParseInt(line[1:end])
	}
	if !ok {
		end = lineEnd(line, '\r')
	}
	switch {
	case end > p.limits.MaxInline, end < 0 && len(line) > p.limits.MaxInline:
		return 0, false, p.fail(tooBig)
	case end < 0, end+1 >= len(line):
		return 0, false, parseIncomplete
	}
	if p.state == atHeader && line[0] != '$' {
		return 0, false, p.fail("expected '$', got '" + string(line[0]) + "'")
	}
	p.pos += end + 2
	return n, ok, parseOK
}

func (p *parser) parseArrayHeader(b []byte, authenticated bool) parseResult {
	n, ok, o := p.parseLength(b, "too big mbulk count string")
	switch {
	case o != parseOK:
		return o
	case !ok || n > math.MaxInt32:
		return p.fail("invalid multibulk length")
	case n > 10 && !authenticated:
		return p.fail("unauthenticated multibulk length")
	case n <= 0:
		return parseEmpty
	}
	p.argc, p.left, p.state = int(n), int(n), atHeader
	p.skipping = p.framesOnly
	if p.argc > p.limits.MaxArguments {
		p.skip("ERR the command has more arguments than the limit of " + strconv.Itoa(p.limits.MaxArguments))
	}
	return parseOK
}

func (p *parser) parseBulkHeader(b []byte, authenticated bool) parseResult {
	n, ok, o := p.parseLength(b, "too big bulk count string")
	switch {
	case o != parseOK:
		return o
	case !ok || n < 0 || n > int64(p.limits.MaxBulk):
		return p.fail("invalid bulk length")
	case n > 16384 && !authenticated:
		return p.fail("unauthenticated bulk length")
	}
	p.need, p.state = int(n), atBody
	p.total += p.need
	isShort := p.need <= p.limits.MaxValue && p.total <= p.limits.MaxCommand && !p.hasLongString
	if !p.skipping && !isShort {
		p.checkLengths(b)
	}
	return parseOK
}

// checkLengths begins to discard the command, without buffering it, if the announced argument exceeds a limit.
func (p *parser) checkLengths(b []byte) {
	text, limit := "", p.limits.MaxCommand
	isLong := p.need > max(p.limits.MaxKey, p.limits.MaxValue)
	if isLong {
		text = p.checkArgument(b)
		p.hasLongString = p.hasLongString || text == ""
	}
	if p.hasLongString {
		limit = p.limits.MaxLongCommand()
	}
	switch {
	case p.total <= limit && p.need <= kv.MaxKey: // a stored key may exceed Limits.MaxKey, so admission decides
	case text != "":
		p.skip(text)
	case p.total > limit:
		p.skip("ERR the command is longer than the limit of " + strconv.Itoa(limit) + " bytes, which grows with --transaction-budget")
	}
}

// checkArgument returns the error for the announced argument, which exceeds Limits.MaxKey, or "".
func (p *parser) checkArgument(b []byte) string {
	var row *spec.Row
	if len(p.args) > 0 {
		row = spec.Names{Renamed: p.limits.Renamed}.Lookup([][]byte{b[p.args[0].from:p.args[0].to]})
	}
	if row != nil && bindingOf(row).isKey(len(p.args), p.argc) {
		return command.KeyLimitText(p.need, p.limits.MaxKey)
	}
	rules := command.Rules{MaxValue: p.limits.MaxValue, MaxString: p.maxString}
	return rules.CheckValue(row, len(p.args), p.need)
}

func (p *parser) skip(text string) { p.skipping, p.limitError, p.args = true, text, p.args[:0] }

func (p *parser) parseBulkBody(b []byte) parseResult {
	if p.skipping {
		n := min(len(b)-p.pos, p.need+2)
		p.pos += n
		if p.need -= n; p.need+2 > 0 {
			return parseIncomplete
		}
	} else {
		if len(b)-p.pos < p.need+2 {
			return parseIncomplete
		}
		p.args = append(step.Grow(p.args, 1), span{p.pos, p.pos + p.need})
		p.pos += p.need + 2
	}
	p.left--
	p.state = atHeader
	return parseOK
}

// argumentEnd returns the position at which the argument being received ends, or 0 if there is none.
func (p *parser) argumentEnd() int {
	if p.state != atBody || p.skipping {
		return 0
	}
	return p.pos + p.need + 2
}

// estimateEnd tells how much input the current command will take, if it may use room bytes of memory. One with many
// arguments is expected to go on as it has begun.
func (p *parser) estimateEnd(room int) inputEnd {
	if len(p.args) <= fewArguments {
		return inputEnd{expected: p.argumentEnd()}
	}
	rest := (p.pos/len(p.args) + 1) * p.left
	return inputEnd{expected: max(p.argumentEnd(), p.pos+rest), latest: p.countFittingBytes(room) + framingBytes*p.argc}
}

// arguments appends the command's arguments to argv. They point into b.
func (p *parser) arguments(b []byte, argv [][]byte) [][]byte {
	if p.inline != nil {
		return append(argv, p.inline...)
	}
	argv = step.Grow(argv, len(p.args))
	for _, s := range p.args {
		argv = append(argv, b[s.from:s.to:s.to])
	}
	return argv
}
