package respserver

import (
	"testing"

	"github.com/distributedstorage/ds/internal/test/require"
)

func TestDeletedDefaultLineKeepsThePortClosed(t *testing.T) {
	const other, closed, open = "user other\n", "user default on >secret ~* &* +@all\n", "user default on nopass ~* &* +@all\n"
	var stored []Change
	for i, start := range []struct {
		file, flag string
		closed     bool
	}{
		{closed + other, "", true}, {other, "", true}, {other, "", true}, {"\n", "", true},
		{open, "", false}, {other, "", false}, // the operator has asked for it
		{"user default off\n", "", true}, {other, "", true},
		{other, "flag", true}, {other, "", false}, // the flag has replaced the line, and is removed
		{closed, "", true}, {"", "", false}, // without --users-file
	} {
		s := newAccessServer(t, func(c *Config) {
			if start.file != "" {
				c.Settings.UsersFile = require.WriteTempFile(t, start.file)
			}
			c.Settings.Password, c.Changed = start.flag, stored
			c.Store = &fakeStore{save: func(change Change) { stored = []Change{change} }}
		})
		if s.RequiresPassword() != start.closed {
			t.Errorf("start %d, with %q: the port requires a password: %v", i, start.file, !start.closed)
		}
	}
}
