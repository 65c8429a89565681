package respserver

import (
	"strings"
	"testing"
)

// Paused clients resume after CLIENT UNPAUSE, and when the pause expires.
func TestPause(t *testing.T) {
	s, _ := startPort(t, nil)
	a, b := dial(t, s), dial(t, s)
	a.send("CLIENT PAUSE 3600000 WRITE\r\n")
	a.want("+OK")
	b.send("GET k\r\nSET k v\r\n")
	b.want("$-1")
	a.send("INFO clients\r\n")
	for !strings.HasPrefix(a.line(), "blocked_clients:1") {
	}
	a.send("CLIENT UNPAUSE\r\n")
	b.want("+OK")

	b.send("CLIENT PAUSE 50\r\nGET k\r\n")
	b.want("+OK", "$1", "v")
}
