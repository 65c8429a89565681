package integration

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/distributedstorage/ds/internal/test/require"
)

// TestClientsVanishMidCommand disconnects clients at every third byte of a command.
func TestClientsVanishMidCommand(t *testing.T) {
	runScenario(t, func(s *scenario) {
		command := []byte("*3\r\n$3\r\nSET\r\n$6\r\nvanish\r\n$1000\r\n" + string(bytes.Repeat([]byte("v"), 1000)) + "\r\nGET vanish\r\n")
		for n := 1; n < len(command); n += 3 {
			conn, err := net.Dial("tcp", s.Clients())
			require.NoError(s.T, err)
			_, err = conn.Write(command[:n])
			require.NoError(s.T, err)
			if n%2 == 0 {
				require.NoError(s.T, conn.(*net.TCPConn).SetLinger(0))
			}
			require.NoError(s.T, conn.Close())
		}
		s.awaitProgress()
	})
}

const pipelineDepth = 10000

// TestDeepPipelines sends all commands before it reads the first reply, with a server just killed.
func TestDeepPipelines(t *testing.T) {
	runScenario(t, func(s *scenario) {
		db := s.connect(spareDB)
		pipe := db.Pipeline()
		for i := range pipelineDepth {
			pipe.Set(s.ctx, fmt.Sprintf("deep-%d", i%1000), i, 0)
		}
		s.Servers[1].Kill()
		_, err := pipe.Exec(s.ctx)
		require.NoError(s.T, err)
		gets := make([]*redis.StringCmd, pipelineDepth)
		for i := range gets {
			gets[i] = pipe.Get(s.ctx, fmt.Sprintf("deep-%d", i%1000))
		}
		_, _ = pipe.Exec(s.ctx) // each reply is checked below
		for i, get := range gets {
			want := fmt.Sprint(pipelineDepth - 1000 + i%1000)
			if got, err := get.Result(); got != want && !redis.HasErrorPrefix(err, "NOSERVER") {
				s.Fatalf("command %d: deep-%d reads %q, %v, want %q", i, i%1000, got, err, want)
			}
		}
		s.start(1)
		s.awaitInSync()
	})
}

// TestSlowReaders leaves many MiB of replies unread until other clients have made progress, and then starts
// reading them byte by byte.
func TestSlowReaders(t *testing.T) {
	runScenario(t, func(s *scenario) {
		db := s.connect(spareDB)
		value := bytes.Repeat([]byte("r"), 10000)
		require.NoError(s.T, db.Set(s.ctx, "large", value, 0).Err())
		var slow []net.Conn
		for range 5 {
			conn, err := net.Dial("tcp", s.Clients())
			require.NoError(s.T, err)
			defer conn.Close()
			_, err = fmt.Fprintf(conn, "SELECT %d\r\n%s", spareDB, bytes.Repeat([]byte("GET large\r\n"), 2000))
			require.NoError(s.T, err)
			slow = append(slow, conn)
		}
		s.awaitProgress()
		reply := fmt.Sprintf("$%d\r\n%s\r\n", len(value), value)
		for _, conn := range slow {
			require.NoError(s.T, conn.SetDeadline(time.Now().Add(waitTimeout)))
			for _, want := range "+OK\r\n" {
				var b [1]byte
				if _, err := conn.Read(b[:]); err != nil || rune(b[0]) != want {
					s.Fatalf("read %q, %v", b, err)
				}
			}
			s.expectReplies(bufio.NewReader(conn), 2000, reply)
		}
	})
}

// expectReplies reads n replies. Each must be the given one, or NOSERVER if the machine stalled the
// servers.
func (s *scenario) expectReplies(in *bufio.Reader, n int, reply string) {
	s.Helper()
	values := 0
	for i := range n {
		line, err := in.ReadString('\n')
		require.NoError(s.T, err)
		if strings.HasPrefix(line, "-NOSERVER ") {
			continue
		}
		got := make([]byte, len(reply)-len(line))
		if _, err := io.ReadFull(in, got); err != nil || line+string(got) != reply {
			s.Fatalf("answer %d: %.40q, %v", i, line+string(got), err)
		}
		values++
	}
	if values < n/2 {
		s.Errorf("only %d of %d reads were answered", values, n)
	}
}
