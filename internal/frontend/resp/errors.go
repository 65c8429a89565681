package resp

import (
	"strings"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/kv/fault"
)

// Errors of the session. The first is worded as in Redis, the others are the store's own.
const (
	errNoAuth       = "NOAUTH Authentication required."
	errReplyTooLong = "ERR the answer is longer than the limit, which grows with --max-value"
	errPattern      = "ERR the pattern takes too long to match"
)

func arityText(c *commandSpec) string { return command.ArityText(c.name) }

const textBytes = 128 // how many bytes of what a client sent an error text repeats

func unknownText(argv [][]byte) string {
	var t strings.Builder
	t.WriteString("ERR unknown command '" + command.Clip(argv[0], textBytes) + "'" + command.StringsOnly + ", with args beginning with: ")
	for used, i := 0, 1; i < len(argv) && used < textBytes; i++ {
		word := "'" + command.Clip(argv[i], textBytes-used) + "' "
		used += len(word)
		t.WriteString(word)
	}
	return t.String()
}

func unknownSubcommandText(argv [][]byte) string {
	return "ERR unknown subcommand '" + command.Clip(argv[1], textBytes) + "'. Try " + strings.ToUpper(string(argv[0])) + " HELP."
}

// worse picks the fault to report for a command of several parts. "It may have been written" is
// more important than "it surely was not".
func worse(a, b fault.Kind) fault.Kind {
	switch {
	case a == fault.OK || b == fault.Unknown:
		return b
	case a.Passes() && b != fault.OK:
		return b
	}
	return a
}
