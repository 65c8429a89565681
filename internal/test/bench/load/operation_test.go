//go:build linux

package load

import "testing"

func TestReplyCounter(t *testing.T) {
	const replies = "+OK\r\n*2\r\n:12\r\n$4\r\n-\r\n*\r\n$0\r\n\r\n"
	for cut := 1; cut < len(replies); cut++ {
		c := replyCounter{left: 3}
		early, err1 := c.consume([]byte(replies[:cut]))
		done, err2 := c.consume([]byte(replies[cut:]))
		if early || !done || err1 != nil || err2 != nil {
			t.Errorf("cut at %d: %v, %v, then %v, %v", cut, early, err1, done, err2)
		}
	}
	for _, bad := range []string{"-ERR no\r\n", "*1\r\n-ERR no\r\n", "$-1\r\n", "*-1\r\n", "+OK\r\n+OK\r\n"} {
		if _, err := (&replyCounter{left: 1}).consume([]byte(bad)); err == nil {
			t.Errorf("%q is accepted", bad)
		}
	}
}
