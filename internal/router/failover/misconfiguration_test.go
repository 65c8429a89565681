package failover

import (
	"context"
	"testing"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/distributedstorage/ds/internal/router"
	"github.com/distributedstorage/ds/internal/test/require"
	"github.com/distributedstorage/ds/internal/test/testbed"
)

// A router whose configuration or volume conflicts with the others logs an error.
func TestMisconfigurationIsLogged(t *testing.T) {
	t.Parallel()
	for says, mistake := range map[string]func(s *store){
		"another router has no password": func(s *store) { s.cfg[2].Router.Password = "secret" },
		"a router has an unexpected member number": func(s *store) {
			list := &s.cfg[2].Addresses
			list[0], list[1] = list[1], list[0]
		},
		"this router is fenced from its raft group": func(s *store) { // its volume has a separate store
			s.run()
			s.leader()
			s.stop(0, 1, 2)
			require.NoError(t, s.cfg[2].Router.FS.RemoveAll(s.cfg[2].Router.Data))
			cfg := s.cfg[2].Router
			cfg.Metrics = nil
			alone := router.New(cfg)
			require.NoError(t, alone.Start(t.Context()))
			alone.TurnOff()
		},
	} {
		t.Run(says, func(t *testing.T) {
			s := prepare(t)
			mistake(s)
			log, seen := observer.New(zap.ErrorLevel)
			s.cfg[2].Router.Log = zap.New(log)
			s.start(0, 1, 2)
			require.NoError(t, testbed.Until(t.Context(), waitTimeout, "router 2 says so", func(context.Context) (bool, string) {
				return seen.FilterMessageSnippet(says).Len() > 0, "it does not"
			}))
		})
	}
}

// A router that has never seen a leader is not ready.
func TestNotReadyWithoutALeader(t *testing.T) {
	t.Parallel()
	s := prepare(t)
	s.start(0)
	if s.routers[0].Ready() == nil {
		t.Error("a router that knows no other one is ready")
	}
}
