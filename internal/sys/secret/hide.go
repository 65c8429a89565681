package secret

import (
	"strings"
	"unsafe"
)

// Hide gives a copy of the process' own arguments, and blanks the values of flags in the list of
// processes, as a Redis does: the system shows everybody the memory in which Go leaves them. args must be
// of os.Args.
func Hide(args []string, flags ...string) []string {
	own := make([]string, len(args))
	for i, a := range args {
		own[i] = strings.Clone(a)
		for _, flag := range flags {
			value, joined := strings.CutPrefix(a, flag+"=")
			if joined || i > 0 && own[i-1] == flag {
				blank(value)
			}
		}
	}
	return own
}

func blank(text string) {
	for i := range len(text) {
		unsafe.Slice(unsafe.StringData(text), len(text))[i] = '*'
	}
}
