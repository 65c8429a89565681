package resp

import (
	"math"
	"strings"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/status"
	"github.com/distributedstorage/ds/internal/coord/step"
)

const errNoCluster = "ERR This instance has cluster support disabled"

type execute = func(*Session, *commandSpec, [][]byte)

// refuses answers every call with an error.
func refuses(text string) execute {
	return func(s *Session, _ *commandSpec, _ [][]byte) { s.fail(text) }
}

// tells answers every call with a status.
func tells(text string) execute {
	return func(s *Session, _ *commandSpec, _ [][]byte) { s.answer(appendSimple(s.replyBuffer(), text)) }
}

// says answers every call with text for people.
func says(text string) execute {
	return func(s *Session, _ *commandSpec, _ [][]byte) {
		s.answer(appendText(s.replyBuffer(), []byte(text), s.state.Resp3))
	}
}

// doNothing is for what the store does by itself.
func (s *Session) doNothing(*commandSpec, [][]byte) { s.ok() }

func (s *Session) doEmptyList(*commandSpec, [][]byte) { s.answer(appendArray(s.replyBuffer(), 0)) }

func (s *Session) doMemoryStats(*commandSpec, [][]byte) {
	f := s.host.Facts()
	b := appendMap(s.replyBuffer(), 3, s.state.Resp3)
	b = appendInt(appendBulkString(b, "peak.allocated"), f.PeakResident)
	b = appendInt(appendBulkString(b, "total.allocated"), f.UsedMemory)
	s.answer(appendInt(appendBulkString(b, "allocator.resident"), f.Resident))
}

func (s *Session) doRole(*commandSpec, [][]byte) {
	b := appendBulkString(appendArray(s.replyBuffer(), 3), "master")
	s.answer(appendArray(appendInt(b, 0), 0))
}

// doLastSave answers with the present: everything that was acknowledged is saved.
func (s *Session) doLastSave(*commandSpec, [][]byte) {
	s.answer(appendInt(s.replyBuffer(), s.host.Now()/1000))
}

func (s *Session) doBGSave(_ *commandSpec, argv [][]byte) {
	switch {
	case len(argv) > 2 || len(argv) == 2 && !command.EqualFold(argv[1], "schedule"):
		s.fail(command.ErrSyntax)
	case s.capturing:
		s.answer(appendSimple(s.replyBuffer(), "Background saving scheduled"))
	default:
		s.answer(appendSimple(s.replyBuffer(), "Background saving started"))
	}
}

func (s *Session) doShutdown(_ *commandSpec, argv [][]byte) {
	abort, saves := false, ""
	for _, a := range argv[1:] {
		word := strings.ToLower(string(command.CString(a)))
		switch word {
		case "now", "force":
		case "save", "nosave":
			if saves != "" && saves != word {
				s.fail(command.ErrSyntax)
				return
			}
			saves = word
		case "abort":
			abort = true
		default:
			s.fail(command.ErrSyntax)
			return
		}
	}
	switch {
	case abort && len(argv) > 2:
		s.fail(command.ErrSyntax)
	case abort:
		s.fail("ERR No shutdown in progress.")
	default:
		s.fail("ERR clients can't stop the store: who runs its processes can")
	}
}

// doWait answers WAIT and WAITAOF at once. Writes were acknowledged only when they were safe, so
// nobody has to wait for anything.
func (s *Session) doWait(c *commandSpec, argv [][]byte) {
	for i, a := range argv[1:] {
		n, ok := command.ParseInt(a)
		timeout := i == len(argv)-2
		switch {
		case !ok && timeout:
			s.fail("ERR timeout is not an integer or out of range")
		case timeout && n < 0:
			s.fail("ERR timeout is negative")
		case !ok:
			s.fail(command.ErrNotInteger)
		case c.name == "waitaof" && i == 0 && (n < 0 || n > 1):
			s.fail("ERR value is out of range, must be between 0 and 1")
		case c.name == "waitaof" && i == 1 && (n < 0 || n > math.MaxInt32):
			s.fail("ERR value is out of range, must be positive")
		default:
			continue
		}
		return
	}
	s.one(c, joinWait, step.OpConverged, nil)
}

// renderWait tells how many copies have every write, besides the first. WAITAOF tells before that
// whether they are on disk.
func renderWait(b []byte, sl *slot, durable bool, c *status.Convergence) []byte {
	others := b2i(c.Owed == 0 && c.Dirty == 0 && c.Buffered == 0)
	if sl.cmd.name == "waitaof" {
		b = appendInt(appendArray(b, 2), b2i(durable))
		others *= b2i(durable)
	}
	return appendInt(b, others)
}

// durable reports whether a write is on disk before it is acknowledged.
func (s *Session) durable() bool {
	for _, set := range s.host.Settings() {
		if set.Name == "appendfsync" {
			return set.Value == "always"
		}
	}
	return false
}
