package client_test

import (
	"context"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/distributedstorage/ds/client"
	"github.com/distributedstorage/ds/internal/test/fakerouter"
	"github.com/distributedstorage/ds/internal/test/require"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// testContext returns a context whose timeout ends a hung test. No passing test reaches it.
func testContext(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	t.Cleanup(cancel)
	return ctx
}

func startClient(t *testing.T, addr string, options ...client.Option) *client.Client {
	t.Helper()
	options = append([]client.Option{client.Heartbeat(10 * time.Millisecond)}, options...)
	c := client.New(addr, options...)
	t.Cleanup(c.TurnOff)
	require.NoError(t, c.Start(testContext(t)))
	return c
}

func startRouterAndClient(t *testing.T, options ...client.Option) (*fakerouter.Router, *client.Client) {
	t.Helper()
	r := fakerouter.Start(t, "127.0.0.1:0")
	return r, startClient(t, r.Addr(), options...)
}

// blockedReply returns a scripted reply that signals reached and then blocks until open is called.
func blockedReply(reply any) (open func(), script func() any, reached chan struct{}) {
	opened := make(chan struct{})
	reached = make(chan struct{}, 1)
	return func() { close(opened) }, func() any {
		select {
		case reached <- struct{}{}:
		default:
		}
		<-opened
		return reply
	}, reached
}
