package client_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/distributedstorage/ds/client"
	"github.com/distributedstorage/ds/internal/sys/freeport"
	"github.com/distributedstorage/ds/internal/test/fakerouter"
	"github.com/distributedstorage/ds/internal/test/require"
)

func TestClientBeforeRouter(t *testing.T) {
	addr := freeAddr(t)
	c := client.New(addr, client.Heartbeat(10*time.Millisecond))
	defer c.TurnOff()
	require.ErrorIs(t, c.SendSet("k", nil), client.ErrOff) // before Start
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Millisecond)
	defer cancel()
	if err := c.Start(ctx); !errors.Is(err, client.ErrNoRouter) || !errors.Is(err, client.Err) {
		t.Fatalf("Start without a router: %v", err)
	}
	for name, err := range map[string]error{
		"SendSet": c.SendSet("k", nil), "SendGet": c.SendGet("k"), "SendGetKeys": c.SendGetKeys(),
		"Set": c.Set(testContext(t), "k", nil),
	} {
		if !errors.Is(err, client.ErrNoRouter) {
			t.Errorf("%s: %v", name, err)
		}
	}
	fakerouter.Start(t, addr)
	require.NoError(t, c.Start(testContext(t)))
	require.NoError(t, c.Set(testContext(t), "k", []byte("v")))
}

func TestReconnectsByItself(t *testing.T) {
	addr := freeAddr(t)
	r, c := fakerouter.Start(t, addr), startClient(t, addr)
	require.NoError(t, c.Set(testContext(t), "k", []byte("v")))
	r.Stop()
	for c.SendGet("k") == nil { // until the client detects the loss
		_, _ = c.Wait(testContext(t), "k")
	}
	require.ErrorIs(t, c.SendGet("k"), client.ErrNoRouter)
	fakerouter.Start(t, addr)
	require.NoError(t, c.Start(testContext(t)))
	_, err := c.Fetch(testContext(t), "k")
	require.ErrorIs(t, err, client.ErrNoKey) // after the router restarted
}

func TestWriteIsNeverSentTwice(t *testing.T) {
	r, c := startRouterAndClient(t)
	r.SetReply("INCR n", fakerouter.Hangup)
	_, err := c.Do(testContext(t), "incr", "n")
	require.ErrorIs(t, err, client.ErrUnknown) // an increment whose reply was lost
	r.SetReply("GET k", fakerouter.Hangup)
	require.NoError(t, c.Start(testContext(t)))
	if _, err := c.Fetch(testContext(t), "k"); !errors.Is(err, client.ErrNoRouter) || errors.Is(err, client.ErrUnknown) {
		t.Fatalf("a read whose reply was lost: %v", err)
	}
	require.NoError(t, c.Start(testContext(t)))
	require.NoError(t, c.Set(testContext(t), "last", nil))
	sent := 0
	for _, line := range r.Log() {
		if line == "INCR n" {
			sent++
		}
	}
	if sent != 1 {
		t.Fatalf("the increment was sent %d times", sent)
	}
}

func TestIdleConnectionLostBeforeASendLosesNothing(t *testing.T) {
	r, c := startRouterAndClient(t, client.Heartbeat(time.Hour))
	r.Cut()
	err := c.Set(testContext(t), "k", nil)
	if err != nil && !errors.Is(err, client.ErrNoRouter) && !errors.Is(err, client.ErrUnknown) {
		t.Fatal(err)
	}
	if len(r.Log()) != 0 && err != nil && errors.Is(err, client.ErrNoRouter) {
		t.Fatalf("reported as not written, but it was: %v", err)
	}
}

func TestTurnOffDrainsQueue(t *testing.T) {
	r, c := startRouterAndClient(t)
	for range 1000 {
		require.NoError(t, c.SendSet("k", []byte("v")))
	}
	c.TurnOff()
	c.TurnOff()
	if n := len(r.Log()); n != 1000 {
		t.Fatalf("%d of 1000 arrived", n)
	}
	require.ErrorIs(t, c.SendSet("k", nil), client.ErrOff)     // after TurnOff
	require.ErrorIs(t, c.Start(testContext(t)), client.ErrOff) // Start after TurnOff
}

// A command queued on an idle client is sent even if TurnOff follows immediately.
func TestTurnOffRightAfterASend(t *testing.T) {
	r := fakerouter.Start(t, "127.0.0.1:0")
	for range 30 {
		c := startClient(t, r.Addr())
		require.NoError(t, c.SendSet("k", []byte("v")))
		c.TurnOff()
	}
	if n := len(r.Log()); n != 30 {
		t.Fatalf("%d of 30 arrived", n)
	}
}

func TestDisconnectedBeforeFailureIsReported(t *testing.T) {
	r, c := startRouterAndClient(t, client.Heartbeat(time.Hour)) // the long heartbeat prevents a reconnect
	r.SetReply("INCR n", fakerouter.Hangup)
	_, _ = c.Do(testContext(t), "incr", "n")
	if err := c.SendGet("k"); !errors.Is(err, client.ErrNoRouter) || c.Connected() {
		t.Fatalf("after the connection was lost: %v", err)
	}
}

// freeAddr returns an address that no other test takes while nothing listens on it.
func freeAddr(t *testing.T) string {
	addr, reservation, err := freeport.Reserve()
	require.NoError(t, err)
	t.Cleanup(func() { _ = reservation.Close() })
	return addr.String()
}
