package router

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"runtime/debug"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/status"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv/placement"
	"github.com/distributedstorage/ds/internal/ops/config"
	"github.com/distributedstorage/ds/internal/server"
	"github.com/distributedstorage/ds/internal/test/require"
)

func TestLocalLinkNeedsARunningRouter(t *testing.T) {
	r := New(testConfig(vfs.NewMem()))
	_, err := r.ConnectLocal()
	require.ErrorContains(t, err, "not running")
	require.NoError(t, r.Start(context.Background()))
	r.TurnOff()
	_, err = r.ConnectLocal()
	require.ErrorContains(t, err, "not running")
}

func TestLocalLinkGoesDownAfterItsFrames(t *testing.T) {
	const count = maxFramesPerStep + 10
	c := newFakeCore()
	r := startFake(t, testConfig(vfs.NewMem()), c)
	conn, err := r.ConnectLocal()
	require.NoError(t, err)
	var all []byte
	for seq := range uint32(count) {
		all = append(all, frame(1+seq, "")...)
	}
	go func() {
		_, _ = conn.Write(all)
		conn.Close()
	}()
	c.next(t, step.InHello)
	for seq := uint32(2); seq <= count; seq++ {
		require.Equal(t, string(c.next(t, step.InFrame).Bytes), string(frame(seq, "")))
	}
	c.next(t, step.InLinkDown)
}

// Clients read their own writes from two servers in this process and one on the port, while one of them stops.
func TestLocalServersUnderLoad(t *testing.T) {
	const clients, rounds = 6, 40
	cfg := testConfig(vfs.NewMem())
	cfg.Core.HotBytes = 0
	r := startReal(t, cfg)
	var servers []*server.Server
	for n := range placement.Server(3) {
		// In memory, the preallocation of a segment takes the race detector seconds, and stalls the servers.
		c := server.Config{Connect: r.ConnectLocal, Server: config.Server{Number: n, Data: t.TempDir(), Memory: 64 << 20}}
		if n == 2 {
			c.Connect, c.Router = nil, r.ServersAddr()
		}
		s := server.New(c)
		require.NoError(t, s.Start(context.Background()))
		defer s.TurnOff()
		servers = append(servers, s)
	}
	defer r.TurnOff()
	awaitServers(t, r, status.InSync)
	var all sync.WaitGroup
	for n := range clients {
		all.Go(func() {
			w := newSyncClient(r)
			for i := range rounds {
				if n == 0 && i == rounds/2 {
					all.Go(servers[0].TurnOff)
				}
				key := fmt.Append(nil, n, "-", i%7)
				value := strings.Repeat(fmt.Sprint(i%10), []int{1, 100, 2000, 200_000}[i%4])
				set, _ := w.do(t, step.Input{Cmd: command.Set, Key: key, Args: command.Args{Value: []byte(value)}})
				get, body := w.do(t, step.Input{Cmd: command.Get, Key: key})
				if set.Code != command.OK || body != value {
					t.Errorf("round %d, key %s: SET gives code %d, and GET code %d with %d bytes; faults %d and %d",
						i, key, set.Code, get.Code, len(body), set.Fault, get.Fault)
				}
			}
		})
	}
	all.Wait()
}

// A lone client's write runs in the event loop's goroutine. Its disk hangs there, and other clients are served.
func TestHungLocalWriteStopsNoOtherClient(t *testing.T) {
	hung, healed := make(chan struct{}), make(chan struct{})
	hang := sync.OnceFunc(func() { close(hung); <-healed })
	disk := errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpFileWriteAt && bytes.Contains(debug.Stack(), []byte("netpoll.(*Loop)")) {
			hang()
		}
		return nil
	}))
	cfg := testConfig(vfs.NewMem())
	cfg.Core.Geometry.Servers, cfg.Core.Geometry.Duplication = 1, 0
	r := startReal(t, cfg)
	s := server.New(server.Config{FS: disk, Connect: r.ConnectLocal, Server: config.Server{Data: "data", Memory: 64 << 20}})
	require.NoError(t, s.Start(context.Background()))
	defer s.TurnOff()
	defer close(healed)
	awaitServers(t, r, status.InSync)
	writer := require.Dial(t, r.ClientsAddr())
	var writing sync.WaitGroup
	defer writing.Wait()
	defer writer.Close()
	writing.Go(func() {
		for err := error(nil); err == nil; {
			_, _ = io.WriteString(writer, "SET k v\r\n") // the read fails too
			_, err = writer.Read(make([]byte, 1<<10))
		}
	})
	select {
	case <-hung:
	case <-time.After(testTimeout):
		t.Fatal("no write ran in the event loop")
	}
	other := require.Dial(t, r.ClientsAddr())
	require.NoError(t, other.SetDeadline(time.Now().Add(testTimeout)))
	write(t, other, []byte("PING\r\n"))
	require.ReadText(t, other, "+PONG\r\n")
}
