package embed_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/distributedstorage/ds/embed"
	"github.com/distributedstorage/ds/internal/ops/config"
	"github.com/distributedstorage/ds/internal/router"
	"github.com/distributedstorage/ds/internal/router/failover"
	"github.com/distributedstorage/ds/internal/test/difftest"
	"github.com/distributedstorage/ds/internal/test/require"
	"github.com/distributedstorage/ds/internal/test/testbed"
)

// TestAlerts checks with promtool that each alert fires when it should, and not earlier.
//
//test:compat
func TestAlerts(t *testing.T) {
	cmd := exec.Command(difftest.Need(t, "promtool", "prometheus"), "test", "rules", "alerts_test.yml")
	cmd.Dir = "../deploy"
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("%v: %s", err, out)
	}
}

// TestPrometheus scrapes a store with a real Prometheus, and checks that every metric used by the alerts
// and the dashboard exists.
//
//test:compat
func TestPrometheus(t *testing.T) {
	program := difftest.Need(t, "prometheus", "prometheus")
	var named []string
	for _, file := range []string{"alerts.yml", "grafana.json"} {
		text := require.ReadFile(t, "../deploy/"+file)
		named = append(named, regexp.MustCompile(`ds_\w+`).FindAllString(string(text), -1)...)
	}
	slices.Sort(named)
	named = slices.Compact(named)
	_, r, s := startSingleServerStore(t, embed.RouterConfig{})
	targets := append(startRaftGroup(t), r.OpsAddr(), s.OpsAddr(), startStoreWithQueues(t))
	dir := t.TempDir()
	config := filepath.Join(dir, "prometheus.yml")
	require.NoError(t, os.WriteFile(config, fmt.Appendf(nil, "scrape_configs: [{job_name: ds, scrape_interval: 200ms, scrape_timeout: 200ms, static_configs: [{targets: [%s]}]}]\n", strings.Join(targets, ", ")), 0o600))
	address := testbed.FreePort().String()
	cmd := exec.Command(program, "--config.file", config, "--storage.tsdb.path", filepath.Join(dir, "data"), "--web.listen-address", address, "--log.level", "error")
	cmd.Stderr = os.Stderr
	require.NoError(t, cmd.Start())
	defer func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	}()
	var missing []string
	err := require.Poll(t.Context(), require.WaitLimit, func() bool {
		known := scrapedMetricNames(address)
		missing = slices.DeleteFunc(slices.Clone(named), func(name string) bool { return slices.Contains(known, name) })
		return len(missing) == 0
	})
	if err != nil {
		t.Fatalf("metrics are missing (%v): %s", err, strings.Join(missing, ", "))
	}
}

// startRaftGroup starts three routers, which export additional metrics, and returns their metrics
// addresses.
func startRaftGroup(t *testing.T) (addresses []string) {
	cfg := failover.Config{Router: router.Config{Router: config.DefaultRouter()}}
	cfg.Router.Servers, cfg.Router.Clients, cfg.Router.SecretFile = "127.0.0.1:0", "", filepath.Join(t.TempDir(), "secret")
	for n := range cfg.Addresses {
		cfg.Addresses[n] = testbed.FreePort().String()
	}
	for cfg.Number = range cfg.Addresses {
		metrics := prometheus.NewRegistry()
		cfg.Router.Data, cfg.Router.Metrics = t.TempDir(), metrics
		r := failover.New(cfg)
		require.NoError(t, r.Start(t.Context()))
		t.Cleanup(r.TurnOff)
		port := httptest.NewServer(promhttp.HandlerFor(metrics, promhttp.HandlerOpts{}))
		t.Cleanup(port.Close)
		addresses = append(addresses, port.Listener.Addr().String())
	}
	return addresses
}

// scrapedMetricNames returns the metric names that the Prometheus at address knows.
func scrapedMetricNames(address string) []string {
	resp, err := (&http.Client{Transport: &http.Transport{DisableKeepAlives: true}}).Get("http://" + address + "/api/v1/label/__name__/values")
	if err != nil {
		return nil // Prometheus is still starting
	}
	defer resp.Body.Close()
	var names struct{ Data []string }
	_ = json.NewDecoder(resp.Body).Decode(&names)
	return names.Data
}
