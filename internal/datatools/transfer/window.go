package transfer

import (
	"cmp"
	"math"
	"runtime/debug"
	"slices"
)

// The estimated memory that a store needs for a write in progress, beside its data.
const bytesPerKey, bytesPerMember = 1 << 10, 256

// A value of more than hugeWindows is allocated faster than the garbage of the previous one is collected.
const hugeWindows = 4

// windowShare is the fraction of the Go runtime's memory limit that the window takes by default.
const windowShare = 16

// withWindow gives WindowBytes its default.
func (o Options) withWindow() Options {
	o.WindowBytes = cmp.Or(o.WindowBytes, int(min(debug.SetMemoryLimit(-1)/windowShare, math.MaxInt32/hugeWindows)))
	return o
}

// limitToWindow returns n, or fewer if n items of this size exceed the window.
func (o Options) limitToWindow(n, itemBytes int) int {
	return max(1, min(n, o.WindowBytes/itemBytes))
}

// hasLongWord reports whether a word of a command exceeds the window.
func (o Options) hasLongWord(words []string) bool {
	return slices.ContainsFunc(words, func(word string) bool { return len(word) > o.WindowBytes })
}

// awaitWindow waits until the write of a key with so many bytes fits into the window, or is alone.
func (r *restoration) awaitWindow(l loader, bytes int) error {
	r.inFlight += bytesPerKey + bytes
	if r.inFlight <= r.WindowBytes {
		return nil
	}
	r.inFlight = bytesPerKey + bytes
	err := l.drain()
	if bytes > hugeWindows*r.WindowBytes {
		debug.FreeOSMemory()
	}
	if bytes > r.WindowBytes && err == nil {
		r.archiver.before(bytes)
	}
	return err
}

// measureCommands estimates the memory that a store needs to run commands.
func measureCommands(commands [][]string) (bytes int) {
	for _, words := range commands {
		bytes += bytesPerKey
		for _, word := range words {
			bytes += len(word) + bytesPerMember/2
		}
	}
	return bytes
}
