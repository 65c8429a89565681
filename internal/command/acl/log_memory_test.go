package acl

import (
	"strings"
	"testing"
	"unsafe"
)

func TestLogKeepsNoLongText(t *testing.T) {
	long := strings.Repeat("x", 1<<20)
	l := Log{maxLen: 1}
	l.Add(Denial{Object: long, User: long, Client: long})
	d := l.Latest(1)[0]
	for _, text := range []string{d.Object, d.User, d.Client} {
		if len(text) > maxClientLength || unsafe.StringData(text) == unsafe.StringData(long) {
			t.Errorf("a text of %d bytes keeps the long one in memory", len(text))
		}
	}
}
