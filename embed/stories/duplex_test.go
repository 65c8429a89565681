package stories

import (
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/distributedstorage/ds/embed/embedtest"
	"github.com/distributedstorage/ds/internal/test/require"
)

// Asynchronous clients keep sending while replies that they have not read pile up. On a router that other
// clients keep busy, each must still get the replies to its own commands.
//
//test:large
func TestDuplexClientsBesideAFlood(t *testing.T) {
	const flooders, clients, rounds = 8, 12, 4
	c := start(t)
	large := strings.Repeat("L", 300_000)
	require.NoError(t, rawClient(t, c).Set(t.Context(), "large", large, 0).Err())

	var flooding, checking sync.WaitGroup
	var done atomic.Bool
	for range flooders {
		conn := require.Dial(t, c.Addr())
		flooding.Go(func() {
			const depth = 2000
			commands, replies := strings.Repeat("EXISTS absent\r\n", depth), strings.Repeat(":0\r\n", depth)
			for ok := true; ok && !done.Load(); {
				ok = exchangeDuplex(t, conn, commands, replies, 1)
			}
		})
	}
	for n := range clients {
		conn := require.Dial(t, c.Addr())
		checking.Go(func() {
			own := strings.Repeat(string(rune('a'+n)), 2000)
			commands := fmt.Sprintf("GET large\r\nSET own%d %s\r\nGET own%[1]d\r\n", n, own)
			replies := fmt.Sprintf("$%d\r\n%s\r\n+OK\r\n$%d\r\n%s\r\n", len(large), large, len(own), own)
			for round, ok := 0, true; ok && round < rounds; round++ {
				ok = exchangeDuplex(t, conn, commands, replies, 40)
			}
		})
	}
	checking.Wait()
	done.Store(true)
	flooding.Wait()
}

// exchangeDuplex sends the commands count times, at a pace. It starts to read after a third of them, and
// reports whether it got the replies as often.
func exchangeDuplex(t *testing.T, conn net.Conn, commands, replies string, count int) bool {
	pace, mayRead := time.Tick(3*time.Millisecond), make(chan struct{})
	_ = conn.SetDeadline(time.Now().Add(embedtest.Limit))
	var writing sync.WaitGroup
	defer writing.Wait()
	writing.Go(func() {
		for sent := range count {
			if sent == count/3 {
				close(mayRead)
			}
			_, _ = io.WriteString(conn, commands) // the reader notices a failure
			<-pace
		}
	})
	<-mayRead
	got := make([]byte, len(replies))
	for range count {
		n, err := io.ReadFull(conn, got)
		if string(got[:n]) != replies {
			same := 0
			for same < n && got[same] == replies[same] {
				same++
			}
			t.Errorf("byte %d of the replies to %.40q is wrong: %.60q, %v", same, commands, got[same:n], err)
			return false
		}
	}
	return true
}
