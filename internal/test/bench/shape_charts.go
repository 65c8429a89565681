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
	"bull":    "BullMQ's shape, 4 connections",
	"sidekiq": "Sidekiq's shape", "asynq": "asynq, the real library", "stream": "Consumer group",
	"transfer": "Transfers among 100 accounts", "multi5": "MULTI of 5 keys", "multi2-C1": "MULTI of 2 keys, one client",
	"set": "SET", "get": "GET", "limiter": "Rate limiter", "board": "Leaderboard",
	"set-C1": "SET, one client", "set-P16": "SET, pipelines of 16",
	"get-P16": "GET, pipelines of 16", "incr-P16": "INCR, pipelines of 16",
	"multi2-C1-P16": "MULTI, one client's pipelines", "script-C1-P16": "Scripts, one client's pipelines",
	"lock": "Lock and unlock", "lua-arithmetic": "Lua arithmetic", "lua-cjson": "cjson",
	"get-100kB": "GET of 100 kB, cached", "get-100kB-uncached": "GET of 100 kB, not cached",
	"push-100kB": "LPUSH of 100 kB", "session-2kB": "Sessions of 2 kB", "session-30kB": "Sessions of 30 kB",
	"spring-6kB": "Spring sessions of 6 kB", "hash-15kB": "One field of a hash of 15 kB",
	"bull-1kB": "BullMQ's shape, 1 kB", "bull-10kB": "BullMQ's shape, 10 kB", "sidekiq-10kB": "Sidekiq's shape, 10 kB",
}

// drawShapes writes a chart for each target that is not a peer.
func (s *settings) drawShapes(kinds []targets.Kind, runs []scenarioRun) error {
	for _, kind := range kinds {
		own := slices.DeleteFunc(slices.Clone(runs), func(run scenarioRun) bool {
			return !slices.ContainsFunc(run.Turns, func(t results.Turn) bool { return t.Party == kind.Name })
		})
		if kind.Name == s.reference || kind.Name == s.secondReference || len(own) == 0 {
			continue
		}
		svg, err := s.chartParty(kind.Name, own).SVG()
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
