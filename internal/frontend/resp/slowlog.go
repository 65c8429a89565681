package resp

import (
	"strconv"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/step"
)

// SlowCommand is an entry of SLOWLOG.
type SlowCommand struct {
	ID     int64
	At     int64 // Unix seconds
	Micros int64 // from taking it up to sending the answer
	Args   []string
	Conn   step.ConnID
	Addr   string
	Name   string // of the client
}

// beginning is what a slot remembers of a command, in case it turns out to be slow. The arguments
// themselves are gone by then.
type beginning struct {
	args    int32    // how many there were
	lengths [3]int32 // of the first of them
	text    [48]byte // their bytes one after the other, as far as they fit
}

func (b *beginning) take(argv [][]byte) {
	b.args = int32(len(argv))
	at := 0
	for i := range min(len(argv), len(b.lengths)) {
		b.lengths[i] = int32(len(argv[i]))
		at += copy(b.text[at:], argv[i])
	}
}

// words returns the arguments, with remarks on what is missing, as Redis words them.
func (b *beginning) words() (words []string) {
	at := 0
	for i := range min(int(b.args), len(b.lengths)) {
		kept := min(int(b.lengths[i]), len(b.text)-at)
		word := string(b.text[at : at+kept])
		if more := int(b.lengths[i]) - kept; more > 0 {
			word += "... (" + strconv.Itoa(more) + " more bytes)"
		}
		words, at = append(words, word), at+kept
	}
	if more := int(b.args) - len(b.lengths); more > 0 {
		words = append(words, "... ("+strconv.Itoa(more)+" more arguments)")
	}
	return words
}

// longest is the command that took longest of those answered together. They are answered in the
// order in which they were taken up, so it is the first.
type longest struct {
	cmd   *commandSpec // nil: none was answered
	began int64
	sent  beginning
}

// noteSlow puts the longest command into the slow log, if it was slow. So commands that are
// answered together have one entry, and a store that is slow as a whole does not drown in entries.
func (s *Session) noteSlow(now int64) {
	if s.longest.cmd == nil {
		return
	}
	took := now - s.longest.began
	if most := s.host.SlowerThan(); most >= 0 && took >= most {
		s.host.NoteSlow(SlowCommand{
			At: s.host.Now() / 1000, Micros: took, Args: s.longest.sent.words(), Conn: s.id, Name: s.state.Name,
		})
	}
	if millis := took / 1000; millis >= s.host.SpikesFrom() {
		s.host.Spikes(func(l *LatencyMonitor) { l.Add(s.host.Now()/1000, millis) })
	}
	s.longest.cmd = nil
}

func (s *Session) doSlowLogGet(c *commandSpec, argv [][]byte) {
	list, n := s.host.SlowLog(), int64(10)
	switch {
	case len(argv) > 3:
		s.fail(arityText(c))
		return
	case len(argv) == 3:
		var ok bool
		if n, ok = command.ParseInt(argv[2]); !ok || n < -1 {
			s.fail("ERR count should be greater than or equal to -1")
			return
		}
	}
	if n >= 0 {
		list = list[:min(n, int64(len(list)))]
	}
	b := appendArray(s.replyBuffer(), len(list))
	for i := range list {
		e := &list[i]
		b = appendInt(appendInt(appendInt(appendArray(b, 6), e.ID), e.At), e.Micros)
		b = appendArray(b, len(e.Args))
		for _, word := range e.Args {
			b = appendBulkString(b, word)
		}
		b = appendBulkString(appendBulkString(b, e.Addr), e.Name)
	}
	s.answer(b)
}

func (s *Session) doSlowLogLen(*commandSpec, [][]byte) {
	s.answer(appendInt(s.replyBuffer(), int64(len(s.host.SlowLog()))))
}

func (s *Session) doSlowLogReset(*commandSpec, [][]byte) {
	s.host.ResetSlowLog()
	s.ok()
}
