package integration

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/test/require"
)

// Clients that stall within a large value keep their connections, and so does a client that publishes to stalled
// subscribers. Neither delays a large write.
func TestStalledClientsDelayNoWrite(t *testing.T) {
	runScenario(t, func(s *scenario) {
		value := bytes.Repeat([]byte("v"), 8<<20)
		command := func(words ...string) []byte {
			b := fmt.Appendf(nil, "SELECT %d\r\n*%d\r\n", spareDB, len(words))
			for _, w := range words {
				b = fmt.Appendf(b, "$%d\r\n%s\r\n", len(w), w)
			}
			return b
		}
		var resumptions []func()
		for i := range 8 {
			conn := s.dial()
			defer conn.Close()
			set, sent := command("SET", fmt.Sprint("half-", i), string(value)), len(value)*3/4
			require.Success(s.T)(conn.Write(set[:sent]))
			resumptions = append(resumptions, func() {
				require.Success(s.T)(conn.Write(set[sent:]))
				require.ReadText(s.T, conn, "+OK\r\n+OK\r\n")
			})
		}
		for range 20 {
			conn := s.dial()
			defer conn.Close()
			_, err := conn.Write(command("SUBSCRIBE", "c"))
			require.NoError(s.T, err)
			_, err = io.CopyN(io.Discard, conn, int64(len("+OK\r\n*3\r\n$9\r\nsubscribe\r\n$1\r\nc\r\n:1\r\n")))
			require.NoError(s.T, err)
		}
		other := s.dial()
		defer other.Close()
		in := bufio.NewReader(other)
		ask := func(words ...string) string {
			_, err := other.Write(command(words...))
			require.NoError(s.T, err)
			_, err = in.ReadString('\n') // the reply to SELECT
			require.NoError(s.T, err)
			reply, err := in.ReadString('\n')
			require.NoError(s.T, err)
			return strings.TrimSpace(reply)
		}
		for range 4 {
			ask("PUBLISH", "c", string(value))
		}
		s.until("a large value is written", func(context.Context) (bool, string) {
			reply := ask("SET", "whole", string(value))
			return reply == "+OK", reply
		})
		for _, resume := range resumptions {
			resume()
		}
	}, "--large-budget", "64MiB", "--answer-budget", "16MiB", "--max-value", "8MiB")
}
