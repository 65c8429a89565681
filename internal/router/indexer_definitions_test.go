package router

import (
	"io"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv/fault"
	"github.com/distributedstorage/ds/internal/test/require"
	"github.com/distributedstorage/ds/internal/transport/netpoll"
)

// A standby refuses every read while it loads. The router and the indexer keep asking, which must raise no alert.
func TestOnlyErrorsOfClientsAreCounted(t *testing.T) {
	c := newFakeCore()
	c.react = func(in *step.Input, e *step.Effects) {
		if in.Kind == step.InRequest && in.Op == step.OpCommand {
			e.Replies = append(e.Replies, step.Reply{Code: step.ReplyFault, Fault: fault.Applying, Conn: in.Conn, Tag: in.Tag})
		}
	}
	cfg, registry := testConfig(vfs.NewMem()), prometheus.NewRegistry()
	cfg.Metrics = registry
	r := startFake(t, cfg, c)
	countErrors := func() float64 { return counters(t, registry)["ds_faults_total LOADING"] }
	refusal := "-" + fault.Applying.Text() + "\r\n"

	_, err := r.front.port.Load().HasIndexes(t.Context())
	require.ErrorContains(t, err, fault.Applying.Text())
	indexer, far, err := netpoll.Pair()
	require.NoError(t, err)
	defer indexer.Close()
	r.ServeIndexer(far)
	require.Success(t)(io.WriteString(indexer, "HLEN k\r\n"))
	require.ReadText(t, indexer, refusal)

	client := require.Dial(t, r.ClientsAddr())
	require.Success(t)(io.WriteString(client, "HLEN k\r\n"))
	require.ReadText(t, client, refusal)
	r.TurnOff() // a step counts its errors beside the delivery of its replies
	require.Equal(t, countErrors(), 1)
}
