package integration

import (
	"context"
	"fmt"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/distributedstorage/ds/internal/test/require"
)

// startStalledDownloads sends a GET of each key from a client of its own, which reads only the first byte of its reply.
// It returns the number of clients that have read it.
func (s *scenario) startStalledDownloads(keys []string) *atomic.Int32 {
	var begun atomic.Int32
	var clients sync.WaitGroup
	s.Cleanup(clients.Wait) // after the connections are closed
	for _, key := range keys {
		conn := require.Dial(s.T, s.Clients())
		require.NoError(s.T, conn.(*net.TCPConn).SetReadBuffer(4096))
		require.Success(s.T)(fmt.Fprintf(conn, "GET %s\r\n", key))
		clients.Go(func() {
			if n, _ := conn.Read(make([]byte, 1)); n > 0 {
				begun.Add(1)
			}
		})
	}
	return &begun
}

// A transaction reads a file and locks a counter, and cannot give that up because its client's next command has run.
// A client of the counter does not wait until the earlier downloads have had their turns.
func TestPipelinedTransactionPassesSlowDownloads(t *testing.T) {
	const downloads, fileBytes = 12, 7 << 20
	s := startSizedStore(t, 1, 256)
	files := numberedKeys("file", downloads)
	for _, key := range append(files, "report") {
		require.NoError(t, s.client.Set(s.ctx, key, strings.Repeat("f", fileBytes), 0).Err())
	}
	begun := s.startStalledDownloads(files)
	require.Eventually(t, "the downloads fill the memory", func() bool { return begun.Load() >= 4 })

	job := require.Dial(t, s.Clients())
	require.Success(t)(fmt.Fprint(job, strings.Repeat("GET later\r\n", 20))) // so that its reads may overlap
	require.ReadText(t, job, strings.Repeat("$-1\r\n", 20))
	require.Success(t)(fmt.Fprint(job, "MULTI\r\nGET report\r\nINCR counter\r\nEXEC\r\nSET later 1\r\n"))
	s.retry("the command after the transaction has run", func(ctx context.Context) error {
		return s.client.Get(ctx, "later").Err()
	})
	require.Equal(t, s.client.Get(s.ctx, "counter").Val(), "1")
	if begun.Load() == downloads {
		t.Error("the counter was read only after all downloads had begun")
	}
}
