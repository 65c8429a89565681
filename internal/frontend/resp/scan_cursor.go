package resp

import "github.com/distributedstorage/ds/internal/command"

// parseCursor parses a SCAN cursor like C's strtoul, but rejects leading spaces. An empty cursor is 0.
func parseCursor(b []byte) (uint64, bool) {
	b = command.CString(b)
	if len(b) == 0 {
		return 0, true
	}
	negative := false
	if len(b) > 0 && (b[0] == '+' || b[0] == '-') {
		negative, b = b[0] == '-', b[1:]
	}
	if len(b) == 0 {
		return 0, false
	}
	u, ok := command.ParseDigits(b)
	if negative {
		u = -u
	}
	return u, ok
}
