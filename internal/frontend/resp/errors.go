package resp

import (
	"strings"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/command/spec"
	"github.com/distributedstorage/ds/internal/kv/fault"
)

// Error replies of the session. errNoAuth is worded as in Redis; the others are the store's own.
const (
	errNoAuth       = "NOAUTH Authentication required."
	errReplyTooLong = "ERR the reply exceeds the size limit, which grows with --max-value and the router's memory limit"
)

func arityText(c *commandSpec) string { return command.ArityError(c.name) }

// maxEchoedBytes limits how much client input an error reply repeats.
const maxEchoedBytes = 128

func unknownCommandText(argv [][]byte, modules spec.ModuleAccess) string {
	if text := spec.MissingError(argv); text != "" {
		return text
	}
	remedy := modules.Remedy(argv)
	row := spec.Lookup(argv)
	if remedy == "" && lookup(argv[0]) != nil && (row == nil || modules.Hides(row)) { // a renamed command has both
		return "ERR unknown subcommand '" + spec.Clip(argv[1], maxEchoedBytes) + "'. Try " + strings.ToUpper(string(argv[0])) + " HELP."
	}
	var t strings.Builder
	t.WriteString("ERR unknown command '" + spec.Clip(argv[0], maxEchoedBytes) + "', with args beginning with: ")
	for used, i := 0, 1; i < len(argv) && used < maxEchoedBytes; i++ {
		word := "'" + spec.Clip(argv[i], maxEchoedBytes-used) + "' "
		used += len(word)
		t.WriteString(word)
	}
	return t.String() + remedy
}

// worseFault picks the fault to report for a command with several requests. An unknown outcome takes
// precedence over a definite failure, and a permanent failure over a transient one.
func worseFault(a, b fault.Kind) fault.Kind {
	switch {
	case a == fault.OK || b == fault.Unknown:
		return b
	case a.Transient() && b != fault.OK:
		return b
	}
	return a
}

// usageText returns the error for a subcommand of parent that has too many arguments.
func usageText(parent string, argv [][]byte) string {
	return "ERR unknown subcommand or wrong number of arguments for '" + spec.Clip(argv[1], maxEchoedBytes) + "'. Try " + parent + " HELP."
}
