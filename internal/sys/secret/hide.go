package secret

import (
	"strings"
	"unsafe"
)

// Hide returns a copy of args, and masks the values of the given flags in the process list, as Redis does.
// It overwrites the original argument memory, which the OS shows to all users, so args must be a slice of
// os.Args.
func Hide(args []string, flags ...string) []string {
	own := make([]string, len(args))
	for i, a := range args {
		own[i] = strings.Clone(a)
		for _, flag := range flags {
			value, joined := strings.CutPrefix(a, flag+"=")
			if !joined {
				value, joined = strings.CutPrefix(a, flag+" ") // redis-server takes both in one argument
			}
			if joined || i > 0 && own[i-1] == flag {
				mask(value)
			}
		}
	}
	return own
}

// HideAll is Hide for a program that may have a secret in any argument.
func HideAll(args []string) []string {
	own := Hide(args)
	for _, a := range args {
		mask(a)
	}
	return own
}

func mask(text string) {
	for i := range len(text) {
		unsafe.Slice(unsafe.StringData(text), len(text))[i] = '*'
	}
}
