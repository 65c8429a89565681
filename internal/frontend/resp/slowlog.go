package resp

import (
	"strconv"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/step"
)

// slowLogHandler implements the SLOWLOG subcommands. The statsRecorder adds the entries.
type slowLogHandler struct {
	host SlowLogHost
}

// SlowCommand is an entry of SLOWLOG.
type SlowCommand struct {
	ID     int64
	At     int64 // Unix seconds
	Micros int64 // from the start of the command until its reply is sent
	Args   []string
	Conn   step.ConnID
	Addr   string
	Name   string // the client's name
}

// argsPrefix is a truncated copy of a command's arguments, kept in case the command turns out to be slow.
// By then the input buffer has been reused.
type argsPrefix struct {
	args    int32    // total number of arguments
	lengths [3]int32 // full lengths of the first arguments
	text    [48]byte // their concatenated bytes, as far as they fit
}

func (b *argsPrefix) set(argv [][]byte) {
	b.args = int32(len(argv))
	at := 0
	for i := range min(len(argv), len(b.lengths)) {
		b.lengths[i] = int32(len(argv[i]))
		at += copy(b.text[at:], argv[i])
	}
}

// words returns the arguments, with Redis' notation for the truncated parts.
func (b *argsPrefix) words() (words []string) {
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

// slowCandidate is the slowest of the commands whose replies are sent together. Replies are in start order,
// so it is the first of them.
type slowCandidate struct {
	cmd   *commandSpec // nil if there is no candidate
	start int64
	args  argsPrefix
}

func (h *slowLogHandler) get(c *call) {
	list, n := h.host.SlowLog(), int64(10)
	switch {
	case len(c.argv) > 3:
		c.fail(arityText(c.cmd))
		return
	case len(c.argv) == 3:
		var ok bool
		if n, ok = command.ParseInt(c.argv[2]); !ok || n < -1 {
			c.fail("ERR count should be greater than or equal to -1")
			return
		}
	}
	if n >= 0 {
		list = list[:min(n, int64(len(list)))]
	}
	b := appendArray(c.buffer(), len(list))
	for i := range list {
		e := &list[i]
		b = appendInt(appendInt(appendInt(appendArray(b, 6), e.ID), e.At), e.Micros)
		b = appendArray(b, len(e.Args))
		for _, word := range e.Args {
			b = appendBulkString(b, word)
		}
		b = appendBulkString(appendBulkString(b, e.Addr), e.Name)
	}
	c.reply(b)
}

func (h *slowLogHandler) length(c *call) {
	c.reply(appendInt(c.buffer(), int64(len(h.host.SlowLog()))))
}

func (h *slowLogHandler) reset(c *call) {
	if c.store != nil {
		c.effect = h.host.ResetSlowLog
	} else {
		h.host.ResetSlowLog()
	}
	c.ok()
}
