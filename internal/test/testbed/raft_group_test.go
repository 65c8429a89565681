package testbed

import (
	"net/http"
	"net/http/httptest"
	"testing"
)

func TestLeaderWithFlagsAfterOps(t *testing.T) {
	ops := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer ops.Close()
	// The last argument is not a valid host, so it is never dialed.
	router := &Program{Args: []string{"--ops", ops.Listener.Addr().String(), "--requirepass", "two words"}}
	if s := (&Processes{Routers: []*Program{router}}); s.Leader() != router {
		t.Error("the leader was not found")
	}
}
