package sim

import (
	"testing"

	"github.com/distributedstorage/ds/internal/test/require"
)

// TestServerReachability checks that a stopping server does not count as reachable, and that a server
// linked to a replaced router does not count as healthy for the new one.
func TestServerReachability(t *testing.T) {
	w := New(2, 1)
	w.startAll()
	w.Settle()
	w.Pass(200)
	stops, stays := w.Servers[0], w.Servers[1]
	if !stops.Reachable() || !stays.Healthy() {
		t.Fatal("the servers are not healthy")
	}
	stops.Stop()
	if stops.Reachable() {
		t.Error("a stopping server counts as reachable")
	}
	w.Fork()
	require.NoError(t, w.Router.Start())
	w.Settle()
	if stays.Healthy() {
		t.Error("a server linked to the paused router counts as healthy for the new one")
	}
}
