package resp

import (
	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
)

func (s *Session) doKeys(c *commandSpec, argv [][]byte) {
	l := &listing{kind: listKeys}
	if string(argv[1]) != "*" {
		l.match = append([]byte{}, argv[1]...)
	}
	s.start(c, l)
}

func (s *Session) doDBSize(c *commandSpec, _ [][]byte) { s.start(c, &listing{kind: listCount}) }

func (s *Session) doScan(c *commandSpec, argv [][]byte) {
	cursor, ok := parseCursor(argv[1])
	if !ok {
		s.fail("ERR invalid cursor")
		return
	}
	f := &scan{count: 10, width: 1}
	if text := f.options(argv[2:]); text != "" {
		s.fail(text)
		return
	}
	if cursor>>cursorBits != 0 {
		// No cursor that was given out is so large. It means the end of the key space.
		s.answer(append(s.replyBuffer(), "*2\r\n$1\r\n0\r\n*0\r\n"...))
		return
	}
	f.from = kv.Hash(cursor << cursorShift)
	s.start(c, f)
}

func (c *scan) options(args [][]byte) string {
	for ; len(args) >= 2; args = args[2:] {
		switch value := args[1]; {
		case command.EqualFold(args[0], "count"):
			n, ok := command.ParseInt(value)
			if !ok {
				return command.ErrNotInteger
			}
			if n < 1 {
				return command.ErrSyntax
			}
			c.count = int(min(n, maxScanCount))
		case command.EqualFold(args[0], "match"):
			c.match = append([]byte{}, value...)
		case command.EqualFold(args[0], "type"):
			c.none = !command.EqualFold(value, "string")
		default:
			return command.ErrSyntax
		}
	}
	if len(args) > 0 {
		return command.ErrSyntax
	}
	return ""
}

func (s *Session) doFlushDB(c *commandSpec, argv [][]byte) {
	if s.flushFits(argv) {
		s.one(c, joinReply, step.OpFlush, nil)
	}
}

func (s *Session) doFlushAll(c *commandSpec, argv [][]byte) {
	if !s.flushFits(argv) {
		return
	}
	s.one(c, joinReply, step.OpMultiKey, nil).Statements = []step.Statement{{DB: step.AllDatabases}}
}

func (s *Session) flushFits(argv [][]byte) bool {
	if !flushMode(argv[1:]) {
		s.fail(command.ErrSyntax)
		return false
	}
	return true
}
