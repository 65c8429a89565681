package integration

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/distributedstorage/ds/internal/test/require"
)

// Four files fill the memory for large values of a router with 256 MiB.
const downloadBytes = 7 << 20

func (s *scenario) setFiles(keys ...string) {
	for _, key := range keys {
		require.NoError(s.T, s.client.Set(s.ctx, key, strings.Repeat("f", downloadBytes), 0).Err())
	}
}

// slowClient reads about 300 kB of its replies each second.
type slowClient struct {
	received atomic.Int64 // bytes
	hurries  atomic.Bool  // it reads as fast as it can
	ended    chan error   // nil once it has read the reply to its last command
}

// sendSlowly sends inline commands from a new slowClient.
func (s *scenario) sendSlowly(commands ...string) *slowClient {
	const warmUpReads, lastReply = 20, "+PONG\r\n"
	conn := require.Dial(s.T, s.Clients())
	require.NoError(s.T, conn.(*net.TCPConn).SetReadBuffer(128<<10))
	// After short replies, the router lets a client's reads overlap.
	require.Success(s.T)(fmt.Fprint(conn, strings.Repeat("GET missing\r\n", warmUpReads)))
	require.ReadText(s.T, conn, strings.Repeat("$-1\r\n", warmUpReads))
	require.Success(s.T)(fmt.Fprint(conn, strings.Join(commands, "\r\n"), "\r\nPING\r\n"))
	c := &slowClient{ended: make(chan error, 1)}
	go func() {
		pace := time.NewTicker(100 * time.Millisecond) //lint:duration the speed of the client's link
		defer pace.Stop()
		var tail []byte
		for piece := make([]byte, 32<<10); !bytes.HasSuffix(tail, []byte(lastReply)); {
			n, err := conn.Read(piece)
			if err != nil {
				c.ended <- err
				return
			}
			tail = append(tail[max(0, len(tail)-len(lastReply)):], piece[:n]...)
			c.received.Add(int64(n))
			if !c.hurries.Load() {
				<-pace.C
			}
		}
		c.ended <- nil
	}()
	return c
}

// sendJob sends a transaction that reads a file and increments a counter. It returns once the command after it has run,
// so that the transaction cannot give up its keys. The client first sends the commands in before.
func (s *scenario) sendJob(file, counter string, before ...string) *slowClient {
	c := s.sendSlowly(append(before, "MULTI", "GET "+file, "INCR "+counter, "EXEC", "SET after-"+counter+" 1")...)
	s.retry("the command after the transaction has run", func(ctx context.Context) error {
		return s.client.Get(ctx, "after-"+counter).Err()
	})
	return c
}

// finishDownloads fails the test unless each client gets all its replies.
func (s *scenario) finishDownloads(clients []*slowClient) {
	for _, c := range clients {
		c.hurries.Store(true)
	}
	for n, c := range clients {
		if err := <-c.ended; err != nil {
			s.Errorf("client %d: %v", n, err)
		}
	}
}

// countBegun returns the number of clients that have been reading a file for a few tenths of a second.
func countBegun(clients []*slowClient) (n int) {
	for _, c := range clients {
		if c.received.Load() > 100_000 {
			n++
		}
	}
	return n
}

// fillMemoryWithDownloads starts twelve slow downloads, which exceed the memory. It also sets the file "report".
func (s *scenario) fillMemoryWithDownloads() (downloads []*slowClient) {
	files := numberedKeys("file", 12)
	s.setFiles(append(files, "report")...)
	for _, key := range files {
		downloads = append(downloads, s.sendSlowly("GET "+key))
	}
	require.Eventually(s.T, "the downloads fill the memory", func() bool { return countBegun(downloads) >= 4 })
	return downloads
}

// expectDownloadsRunning fails the test if it has waited for the end of a download. Then it finishes them.
func (s *scenario) expectDownloadsRunning(downloads []*slowClient) {
	if slices.ContainsFunc(downloads, func(c *slowClient) bool { return c.received.Load() >= downloadBytes }) {
		s.Error("the other clients have waited for the end of a download")
	}
	s.finishDownloads(downloads)
}

// A pipelined transaction and a blocking command cannot give up their keys. The other clients of those keys do not wait
// for slow downloads, however often that happens.
func TestTransactionsBesideSlowDownloads(t *testing.T) {
	s := startSizedStore(t, 1, 256)
	downloads := s.fillMemoryWithDownloads()
	element := strings.Repeat("e", 2<<20)
	for n := range 10 {
		counter := fmt.Sprint("counter", n)
		job := s.sendJob("report", counter)
		job.hurries.Store(true)
		require.Equal(t, s.client.Get(s.ctx, counter).Val(), "1")
		s.finishDownloads([]*slowClient{job})

		source, target := fmt.Sprint("source", n), fmt.Sprint("target", n)
		worker := s.sendSlowly("BLMOVE " + source + " " + target + " LEFT RIGHT 0")
		worker.hurries.Store(true)
		require.NoError(t, s.client.RPush(s.ctx, source, element).Err())
		require.Eventually(t, "the element has moved", func() bool { return s.client.LLen(s.ctx, target).Val() == 1 })
		s.finishDownloads([]*slowClient{worker})
	}
	s.expectDownloadsRunning(downloads)
}

// One long reply has exceeded the memory for large values when jobs run. Their replies must not make the router
// disconnect clients, whether they are sent or wait behind an earlier one.
func TestSlowTransactionsDisconnectNobody(t *testing.T) {
	for name, before := range map[string][]string{"sent": nil, "queued": {"GET earlier"}} {
		t.Run(name, func(t *testing.T) {
			s := startSizedStore(t, 1, 256)
			reports := numberedKeys("report", 6)
			s.setFiles(slices.Concat(reports, []string{"a", "b", "c", "d", "e", "f", "g", "earlier"})...)
			var clients []*slowClient
			for _, command := range []string{"GET a", "GET b", "GET c", "GET d", "MGET e f g"} {
				clients = append(clients, s.sendSlowly(command))
				require.Eventually(t, "the download begins", func() bool { return countBegun(clients) == len(clients) })
			}
			for _, report := range reports {
				clients = append(clients, s.sendJob(report, "count-"+report, before...))
			}
			var reads sync.WaitGroup
			var answered atomic.Int32
			for _, report := range reports {
				reads.Go(func() {
					s.client.Get(s.ctx, "count-"+report)
					answered.Add(1)
				})
			}
			require.Eventually(t, "all jobs to run", func() bool { return int(answered.Load()) == len(reports) })
			goal := clients[0].received.Load() + 200_000
			require.Eventually(t, "a download continues", func() bool { return clients[0].received.Load() > goal })
			s.finishDownloads(clients)
			reads.Wait()
		})
	}
}
