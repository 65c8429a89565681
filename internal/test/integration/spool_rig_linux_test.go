package integration

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/distributedstorage/ds/internal/sys/certs"
	"github.com/distributedstorage/ds/internal/test/load"
	"github.com/distributedstorage/ds/internal/test/require"
	"github.com/distributedstorage/ds/internal/test/testbed"
)

const (
	spoolGauge = "ds_spool_bytes"
	// smallMaxValue is the --max-value of smallContainerBudgets.
	smallMaxValue = 4 << 20
	// pausedClients is a number of clients whose large values exceed those budgets.
	pausedClients = 12
	// maxSendWait is below the minute after which the router disconnects any stalled client.
	maxSendWait = 30 * time.Second
)

// smallContainerBudgets are those that one container derives from a memory limit of 256 MiB.
var smallContainerBudgets = strings.Fields("--large-budget 32MiB --answer-budget 8MiB --page-cache 16MiB " +
	"--record-cache 4MiB --transaction-budget 48MiB --table-budget 32MiB --max-value 4MiB")

// spoolRig is a store with smallContainerBudgets. It has a plaintext and a TLS route, which lead through a follower if
// there is one.
type spoolRig struct {
	endRig
	leader *testbed.Program
}

// startSpoolRig starts a store in dir. With 0 routers, it is the one process.
func startSpoolRig(t *testing.T, routers int, dir string) spoolRig {
	require.Success(t)(certs.Generate(dir, []string{"127.0.0.1"}))
	config, err := certs.Client(filepath.Join(dir, certs.CAFile), "", "")
	require.NoError(t, err)
	config.ServerName = "127.0.0.1"
	flags := slices.Concat(smallContainerBudgets, []string{"--tls-auth-clients", "no",
		"--tls-cert-file", filepath.Join(dir, certs.CertFile), "--tls-key-file", filepath.Join(dir, certs.KeyFile)})
	s := &taggedStore{t: t}
	if routers == 0 {
		process := defineOneProcess(t, binaries, dir, append(flags, "--save", "")...)
		s.Processes = &testbed.Processes{Routers: []*testbed.Program{process}}
	} else {
		s.Processes = defineStore(t, testbed.Config{Dir: dir, Routers: routers, Flags: flags}).Processes
	}
	for _, p := range s.Routers {
		p.Args = append(p.Args, "--tls-port", testbed.FreePort().String())
	}
	leader := s.start(routers)
	entry := s.Routers[(slices.Index(s.Routers, leader)+1)%len(s.Routers)]
	admin := load.PatientClient(leader.Flag("--clients"), 0)
	t.Cleanup(func() { admin.Close() })
	return spoolRig{leader: leader, endRig: endRig{T: t, admin: admin, ops: leader.Flag("--ops"), routes: []route{
		{"plain", entry.Flag("--clients"), entry != leader, nil},
		{"tls", entry.Flag("--tls-port"), entry != leader, config},
	}}}
}

// startSpoolRigOnSmallDisk starts the one process on a disk of 128 MiB.
func startSpoolRigOnSmallDisk(t *testing.T) spoolRig {
	dir := t.TempDir()
	mount(t, dir, 128)
	return startSpoolRig(t, 0, dir)
}

// runSpoolLayouts runs check on the one process, and in a full run also through a follower.
func runSpoolLayouts(t *testing.T, check func(spoolRig)) {
	t.Parallel()
	for _, routers := range selectLayouts(0, 3) {
		t.Run(layoutNames[routers], func(t *testing.T) { check(startSpoolRig(t, routers, t.TempDir())) })
	}
}

// dialMany connects pausedClients, which alternate between the routes.
func (r spoolRig) dialMany(purpose string) (clients []endingClient) {
	for n := range pausedClients {
		clients = append(clients, r.dial(r.routes[n%len(r.routes)], fmt.Sprint(purpose, n)))
	}
	return clients
}

// pausedFiles exceed the budgets, although readers of one key share its value.
const pausedFiles = 6

// setFiles writes the keys of requestDownloads, and returns their value.
func (r spoolRig) setFiles() string {
	file := generateValue(0, smallMaxValue)
	for n := range pausedFiles {
		r.do("SET", fmt.Sprint("file", n), file)
	}
	return file
}

// requestDownloads returns clients that have requested a key from setFiles more often than their sockets can hold,
// and the number of each one's requests.
func (r spoolRig) requestDownloads() (clients []endingClient, requests int) {
	clients, requests = r.dialMany("download"), 3
	if r.routes[0].proxied {
		requests = 4
	}
	for n, c := range clients {
		c.send(strings.Repeat(fmt.Sprintf("GET file%d\r\n", n%pausedFiles), requests))
	}
	return clients, requests
}

// awaitSpooled waits until the spool holds bytes.
func (r spoolRig) awaitSpooled() {
	r.Helper()
	require.NoError(r, testbed.Until(r.Context(), waitTimeout, "the spool is used", func(ctx context.Context) (bool, string) {
		metrics, err := testbed.ScrapeMetrics(ctx, r.ops)
		bytes, exists := metrics[spoolGauge]
		if err == nil && !exists {
			r.Errorf("the router has no metric %s", spoolGauge)
			return true, ""
		}
		return bytes > 0, fmt.Sprint(bytes, err)
	}))
}

// sendRepeated sends text the given number of times, each within maxSendWait.
func (c endingClient) sendRepeated(text string, times int) error {
	request := []byte(text)
	for n := range times {
		_ = c.SetWriteDeadline(time.Now().Add(maxSendWait))
		if _, err := c.Write(request); err != nil {
			return fmt.Errorf("%s: after sending %d of %d bytes: %w", c.name, n*len(text), times*len(text), err)
		}
	}
	return nil
}

// expectRepeated reads want the given number of times. Any goroutine may call it.
func (c endingClient) expectRepeated(want string, times int) {
	c.t.Helper()
	got := make([]byte, len(want))
	for i := range times {
		if n, err := io.ReadFull(c, got); err != nil || string(got) != want {
			c.t.Errorf("%s: part %d has %d bytes %.20q (%v), want %d bytes %.20q", c.name, i, n, got[:n], err, len(want), want)
			return
		}
	}
}

// generateValue returns incompressible bytes that depend on the seed.
func generateValue(seed, size int) string {
	b := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{byte(seed), byte(seed >> 8)}).Read(b)
	return string(b)
}

func formatBulk(value string) string { return fmt.Sprintf("$%d\r\n%s\r\n", len(value), value) }

// formatArray encodes a command, or a reply that consists of strings.
func formatArray(words ...string) string {
	var b strings.Builder
	fmt.Fprintf(&b, "*%d\r\n", len(words))
	for _, word := range words {
		b.WriteString(formatBulk(word))
	}
	return b.String()
}
