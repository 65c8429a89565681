package integration

import (
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/distributedstorage/ds/internal/kv/fault"
	"github.com/distributedstorage/ds/internal/test/load"
	"github.com/distributedstorage/ds/internal/test/require"
)

// The stall lasts until the router has dropped the commands of the clients that time out. All other commands must run.
//
//test:timing
func TestHangUpsInAStall(t *testing.T) {
	const clientTimeout = time.Second
	const increment = "INCR balance\r\n"
	const parked = increment + "DBSIZE\r\n" + increment // the router stops reading behind it
	r := startEndRig(t)
	r.signalServers(syscall.SIGSTOP)
	var increments int64
	var silent, timingOut []endingClient
	for _, via := range r.routes {
		for _, text := range []string{increment, parked, "MULTI\r\n" + increment + "EXEC\r\n"} {
			require.NoError(t, r.dialAndSend(via, text).Close())
			require.NoError(t, r.dialAndSend(via, text).halfClose())
			silent = append(silent, r.dialAndSend(via, "CLIENT REPLY OFF\r\n"+text))
			increments += 3 * int64(strings.Count(text, increment))
		}
		timingOut = append(timingOut, r.dialAndSend(via, increment), r.dialAndSend(via, parked))
	}
	exceedsOneRead := parked + strings.Repeat(increment, 5000)
	timingOut = append(timingOut, r.dialAndSend(r.routes[0], exceedsOneRead))

	load.Sleep(t.Context(), clientTimeout)
	for _, c := range silent {
		require.NoError(t, c.Close())
	}
	for _, c := range timingOut {
		require.NoError(t, c.halfClose())
		if c.Conn != c.tcp { // a router that does not read sees only the end of TCP, and not that of TLS
			require.NoError(t, c.tcp.CloseWrite())
		}
	}
	for _, c := range timingOut {
		c.wantRest("-" + fault.Abandoned.Text() + "\r\n")
	}
	r.signalServers(syscall.SIGCONT)
	r.awaitGone()
	balance, err := r.admin.Get(t.Context(), "balance").Int64()
	require.NoError(t, err)
	require.Equal(t, balance, increments)
}

func (r endRig) dialAndSend(via route, text string) endingClient {
	c := r.dial(via, "hang-up")
	c.send(text)
	return c
}

func (r endRig) signalServers(signal syscall.Signal) {
	for _, p := range r.servers {
		require.NoError(r, p.Signal(signal))
	}
}
