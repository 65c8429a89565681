package resp

import (
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/command"
)

func TestGlobIsBounded(t *testing.T) {
	r := newRig(nil)
	r.call("SET", strings.Repeat("a", 60_000), "1")
	// Stars alone are cheap to match, however many there are.
	if got := r.call("KEYS", strings.Repeat("a*", 1000)+"b"); got != "*0\r\n" && got != "-"+command.ErrPatternTooSlow+"\r\n" {
		t.Errorf("a pattern with many stars returns %q", got)
	}
	for _, cmd := range [][]string{{"KEYS"}, {"SCAN", "0", "COUNT", "9", "MATCH"}} {
		pattern := "*" + strings.Repeat("a", 30_000) + "b"
		expect(t, r.call(append(cmd, pattern)...), "-"+command.ErrPatternTooSlow+"\r\n")
	}
	expect(t, r.call("PING"), "+PONG\r\n")
}
