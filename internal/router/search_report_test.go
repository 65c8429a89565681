package router

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/distributedstorage/ds/internal/ops/health"
	"github.com/distributedstorage/ds/internal/router/children"
	"github.com/distributedstorage/ds/internal/test/require"
	"github.com/distributedstorage/ds/internal/transport/indexerlink"
)

// gatherSearch returns the series of an indexer's metrics, one on a line.
func gatherSearch(t *testing.T, state children.IndexerState) (text string) {
	registry := prometheus.NewPedanticRegistry()
	registry.MustRegister(prometheus.CollectorFunc(func(to chan<- prometheus.Metric) { emitSearch(to, state, 64) }))
	families, err := registry.Gather()
	require.NoError(t, err)
	for _, family := range families {
		for _, m := range family.GetMetric() {
			text += family.GetName()
			for _, label := range m.GetLabel() {
				text += "{" + label.GetValue() + "}"
			}
			text += fmt.Sprintln("", m.GetGauge().GetValue()+m.GetCounter().GetValue())
		}
	}
	return text
}

func TestIndexerStateIsExported(t *testing.T) {
	state := children.IndexerState{Phase: children.IndexerRunning, Restarts: 1, Report: indexerlink.Status{Known: true, Memory: 50, Indexes: []indexerlink.IndexStatus{
		{Name: "a", State: indexerlink.Ready, Documents: 7, Bytes: 20, Failures: 2, LastKey: "secret", LastCause: "secret"},
		{Name: "b\xff", State: indexerlink.Building, Progress: 1},
		{Name: "twin", State: indexerlink.OverLimit},
		{Name: "twin", State: indexerlink.Invalid, LastCause: "secret"},
	}}}
	series := gatherSearch(t, state)
	for _, want := range []string{
		"state 3", "indexes 4", "memory_bytes 50", "memory_limit_bytes 64", "restarts_total 1", "index_documents{a} 7", "index_bytes{a} 20",
		"index_failures{a} 2", "index_progress_ratio{a} 1", `index_progress_ratio{"b\xff"} 0.99`, "index_progress_ratio{twin #2} 0",
	} {
		if !strings.Contains(series, "ds_search_"+want+"\n") {
			t.Errorf("want %s in\n%s", want, series)
		}
	}
	var report health.Report
	report.AddSearch(evaluateIndexer(state, 64))
	text, err := json.Marshal(report)
	require.NoError(t, err)
	require.Equal(t, len(report.Problems), 3) // each state has the same name in both packages
	require.Equal(t, strings.Contains(string(text)+series, "secret"), false)

	for phase, want := range map[children.IndexerPhase]string{children.IndexerNotNeeded: "0", children.IndexerStarting: "2", children.IndexerFailed: "3"} {
		require.Equal(t, strings.Contains(gatherSearch(t, children.IndexerState{Phase: phase}), "ds_search_state "+want+"\n"), true)
	}
}
