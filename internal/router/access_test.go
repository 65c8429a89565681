package router

import (
	"strings"
	"testing"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/distributedstorage/ds/internal/ops/config"
	"github.com/distributedstorage/ds/internal/ops/health"
	"github.com/distributedstorage/ds/internal/sys/certs"
)

// The client port is never started, so nothing listens on these addresses.
func TestOpenRouterWarnsWithoutChangingVerdict(t *testing.T) {
	for name, c := range map[string]struct {
		cfg      config.Router
		warnings int
	}{
		"all addresses":         {config.Router{Clients: ":6379"}, 1},
		"loopback":              {config.Router{Clients: "127.0.0.1:6379"}, 0},
		"password":              {config.Router{Clients: ":6379", Password: "word"}, 0},
		"protected mode":        {config.Router{Clients: ":6379", ProtectedMode: true}, 0},
		"TLS":                   {config.Router{TLSPort: ":6380"}, 1},
		"client certificates":   {config.Router{TLSPort: ":6380", TLS: certs.Files{CA: "ca"}}, 0},
		"optional certificates": {config.Router{TLSPort: ":6380", TLS: certs.Files{CA: "ca", Optional: true}}, 1},
	} {
		core, logs := observer.New(zap.WarnLevel)
		c.cfg.Core = config.DefaultRouter().Core
		r := New(Config{Router: c.cfg, Log: zap.New(core)})
		port := r.front.newClientPort(nil, nil, nil)
		r.front.port.Store(port)
		r.front.logAccessProblems(port)
		rep := health.Report{Verdict: health.Verdict{Level: health.Good}}
		r.front.reportAccess(&rep)
		port.TurnOff(t.Context())
		logged := logs.FilterMessageSnippet("no password").Len()
		if logged != c.warnings || len(rep.Warnings) != c.warnings || rep.Level != health.Good {
			t.Errorf("%s: %d warnings in the log, and the report is %+v", name, logged, rep)
		}
	}
}

func TestBrokenLibraryIsReported(t *testing.T) {
	core, logs := observer.New(zap.ErrorLevel)
	cfg := testConfig(nil)
	cfg.Log = zap.New(core)
	r := New(cfg)
	port := r.front.newClientPort(nil, nil, map[string]string{"ljobs": "#!lua name=jobs\nnot Lua"})
	defer port.TurnOff(t.Context())
	r.front.port.Store(port)
	r.front.logAccessProblems(port)
	var rep health.Report
	r.front.reportAccess(&rep)
	if logs.FilterMessageSnippet("function library").Len() != 1 || len(rep.Problems) != 1 || !strings.Contains(rep.Problems[0].About, `"jobs"`) {
		t.Errorf("the log has %v, and the report is %+v", logs.All(), rep)
	}
}
