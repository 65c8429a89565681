package main

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/ops/health"
	"github.com/distributedstorage/ds/internal/test/problems"
	"github.com/distributedstorage/ds/internal/test/require"
	"github.com/distributedstorage/ds/internal/test/testbed"
)

// TestEveryProblemIsOnThePage, in package browser, checks the fourth view.
func TestEveryProblemIsInEveryView(t *testing.T) {
	port := problems.StartPort(t)
	for _, c := range problems.List(t) {
		port.Current.Store(&c.Report)
		name := fmt.Sprint(c.Code, " in ", c.Layout)

		var report health.Report
		_, body := testbed.Fetch(t.Context(), port.Addr, "/status")
		require.NoError(t, json.Unmarshal([]byte(body), &report))
		list := report.ListProblems()
		i := slices.IndexFunc(list, func(p health.Problem) bool { return p.Code == c.Code })
		if i < 0 {
			t.Fatalf("%s: /status has only %v", name, list)
		}

		out, notes, status := dsctl("127.0.0.1:1", "status", "--ops", port.Addr)
		isShown := strings.Contains(strings.Join(strings.Fields(out), " "), list[i].Say+". "+list[i].About)
		if !isShown || (status == exitNo) != c.FailsStatus {
			t.Errorf("%s: dsctl status exits with %d: %s%s", name, status, out, notes)
		}

		require.Eventually(t, "ds_problem has only "+name+" and its causes", func() bool {
			_, metrics := testbed.Fetch(t.Context(), port.Addr, "/metrics")
			return !slices.ContainsFunc(health.ListCodes(), func(code health.Code) bool {
				isAbsent := strings.Contains(metrics, fmt.Sprintf("ds_problem{code=%q} 0\n", code))
				return isAbsent == report.Has(code)
			}) && strings.Contains(metrics, fmt.Sprintf("ds_problem{code=%q} %d\n", c.Code, list[i].Level.Severity()))
		})
	}
}
