//go:build linux

package main

import (
	"cmp"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"

	"github.com/distributedstorage/ds/internal/test/bench/chart"
	"github.com/distributedstorage/ds/internal/test/bench/results"
	"github.com/distributedstorage/ds/internal/test/bench/targets"
)

// scenarioRun holds the measurements of one scenario.
type scenarioRun struct {
	name string
	*results.Run
}

var partyTitles = map[string]string{targets.ContainerName: "One container", "trio": "Three routers and three servers"}

var rowTitles = map[string]string{
	"bull": "BullMQ's shape, 4 connections", "bull-spread": "BullMQ's shape, 50 connections",
	"sidekiq": "Sidekiq's shape", "asynq": "asynq, the real library", "stream": "Consumer group",
	"transfer": "Transfers among 100 accounts", "multi5": "MULTI of 5 keys", "multi2-C1": "MULTI of 2 keys, one client",
	"set": "SET", "get": "GET", "limiter": "Rate limiter", "board": "Leaderboard", "session-1KiB": "Sessions of 1 KiB",
	"set-C1": "SET, one client", "set-P16": "SET, pipelines of 16", "mset10": "MSET of 10 keys",
	"get-P16": "GET, pipelines of 16", "incr-P16": "INCR, pipelines of 16",
	"multi2-C1-P16": "MULTI, one client's pipelines", "script-C1-P16": "Scripts, one client's pipelines",
	"lock": "Lock and unlock", "lua-arithmetic": "Lua arithmetic", "lua-cjson": "cjson",
	"get-100kB": "GET of 100 kB, cached", "get-100kB-uncached": "GET of 100 kB, not cached",
	"session-10KiB": "Sessions of 10 KiB", "push-10kB": "LPUSH of 10 kB", "push-100kB": "LPUSH of 100 kB",
}

// drawShapes writes a chart for each target that is not a peer.
func (s *settings) drawShapes(kinds []targets.Kind, runs []scenarioRun) error {
	for _, kind := range kinds {
		if kind.Name == s.reference || kind.Name == s.secondReference {
			continue
		}
		svg, err := s.chartParty(kind.Name, runs).SVG()
		if err != nil {
			return err
		}
		if err := os.WriteFile(filepath.Join(s.svg, "speed-"+kind.Name+".svg"), svg, 0o644); err != nil {
			return err
		}
	}
	return nil
}

// chartParty returns a chart with a panel for each peer and scenario. All panels have the same scale.
func (s *settings) chartParty(party string, runs []scenarioRun) chart.Bars {
	type peer struct{ name, title string }
	peers := []peer{{s.secondReference, "one Redis"}}
	if party != targets.ContainerName { // which has one disk
		peers = append(peers, peer{s.reference, "replicated"})
	}
	bars := chart.Bars{
		Title:  cmp.Or(partyTitles[party], party) + ": throughput relative to Redis with appendfsync always",
		Series: []string{""},
	}
	rows, highest := listRows(runs), 0.0
	for _, row := range rows {
		bars.Groups = append(bars.Groups, cmp.Or(rowTitles[row], row))
	}
	for _, p := range peers {
		for _, run := range runs {
			panel := chart.Panel{Title: p.title + ", " + run.name, Reference: 1, Format: formatRatio}
			for _, row := range rows {
				ratio := run.MedianRatio(row, party, p.name)
				panel.Values = append(panel.Values, []float64{ratio})
				if !math.IsNaN(ratio) {
					highest = max(highest, ratio)
				}
			}
			bars.Panels = append(bars.Panels, panel)
		}
	}
	for i := range bars.Panels {
		bars.Panels[i].Max = highest
	}
	return bars
}

func formatRatio(ratio float64) string { return fmt.Sprintf("%.2f", ratio) }

// listRows returns the rows that any scenario has.
func listRows(runs []scenarioRun) (rows []string) {
	for _, run := range runs {
		for _, row := range run.Rows() {
			if !slices.Contains(rows, row) {
				rows = append(rows, row)
			}
		}
	}
	return rows
}
