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
	scenario
	*results.Run
}

var partyTitles = map[string]string{targets.ContainerName: "One container", "trio": "Three routers and three servers"}

var rowTitles = map[string]string{
	"bull":    "Simulated BullMQ, 4 connections",
	"sidekiq": "Simulated Sidekiq", "asynq": "asynq, the real library", "stream": "Consumer group",
	"transfer": "Transfers among 100 accounts", "multi5": "MULTI of 5 keys", "multi2-C1": "MULTI of 2 keys, one client",
	"set": "SET", "get": "GET", "limiter": "Rate limiter", "board": "Leaderboard",
	"reads-95": "95 % GET, 5 % SET", "reads-80": "80 % GET, 20 % SET", "reads-50": "50 % GET, 50 % SET",
	"set-or-transfer": "SETs beside transfers",
	"set-C1":          "SET, one client", "set-P16": "SET, pipelines of 16",
	"get-P16": "GET, pipelines of 16", "incr-P16": "INCR, pipelines of 16",
	"multi2-C1-P16": "MULTI, one client's pipelines", "script-C1-P16": "Scripts, one client's pipelines",
	"lock": "Lock and unlock", "lua-arithmetic": "Lua arithmetic", "lua-cjson": "cjson",
	"get-100kB": "GET of 100 kB, cached", "get-100kB-uncached": "GET of 100 kB, not cached",
	"push-100kB": "LPUSH of 100 kB", "session-2kB": "Sessions of 2 kB", "session-30kB": "Sessions of 30 kB",
	"spring-6kB": "Spring sessions of 6 kB", "hash-15kB": "One field of a hash of 15 kB",
	"bull-1kB": "Simulated BullMQ, 1 kB", "bull-10kB": "Simulated BullMQ, 10 kB", "sidekiq-10kB": "Simulated Sidekiq, 10 kB",
}

// conditionNotes explain the panels of the conditions that are not real.
var conditionNotes = map[string]string{
	simulated: "The device is simulated: writes of 0.7 ms, 3,000 requests and 125 MB per second for each node, and round trips of 0.6 ms.",
	"cloud":   "Cloud: simulated, with 1.5 ms for each sync and 0.6 ms for a round trip.",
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
	rows, onlyLocal := splitLocalRows(listChartRows(runs), runs, party)
	if len(rows) > 0 && len(onlyLocal) > 0 {
		bars.Headings = map[int]string{len(rows): "Measured only on the local disk"}
	}
	rows = append(rows, onlyLocal...)
	for _, row := range rows {
		bars.Groups = append(bars.Groups, row.title)
	}
	// The real disk comes first. A variant has a row in the device's panel, and no panel of its own.
	var panels []scenarioRun
	for _, c := range conditions {
		for _, run := range runs {
			if run.condition.name == c.name && c.variant == "" {
				panels = append(panels, run)
			}
		}
	}
	for _, run := range panels {
		if note := conditionNotes[run.condition.name]; note != "" && !slices.Contains(bars.Notes, note) {
			bars.Notes = append(bars.Notes, note)
		}
	}
	for _, p := range peers {
		for _, run := range panels {
			panel := chart.Panel{Title: p.title + ", " + run.String(), Reference: chart.Reference{Value: 1, Label: "Redis"}, Format: formatRatio}
			for _, row := range rows {
				panel.Values = append(panel.Values, []float64{row.findRatio(run, party, p.name)})
			}
			bars.Panels = append(bars.Panels, panel)
		}
	}
	shareScale(bars.Panels)
	return bars
}

func shareScale(panels []chart.Panel) {
	highest := 0.0
	for _, panel := range panels {
		for _, ratio := range slices.Concat(panel.Values...) {
			if !math.IsNaN(ratio) {
				highest = max(highest, ratio)
			}
		}
	}
	for i := range panels {
		panels[i].Max = highest
	}
}

func formatRatio(ratio float64) string { return fmt.Sprintf("%.2f", ratio) }

// chartRow is a row of a chart.
type chartRow struct {
	name, title string
	variant     *results.Run // if set, the row shows this run of a variant of the device
}

// findRatio returns the row's value in the panel of a run, or NaN if it has none.
func (r chartRow) findRatio(panel scenarioRun, party, peer string) float64 {
	switch {
	case r.variant == nil:
		return panel.MedianRatio(r.name, party, peer)
	case panel.String() == simulated:
		return r.variant.MedianRatio(r.name, party, peer)
	}
	return math.NaN()
}

// splitLocalRows separates the rows for which a party has no simulated figure.
func splitLocalRows(all []chartRow, runs []scenarioRun, party string) (others, onlyLocal []chartRow) {
	for _, row := range all {
		isSimulated := slices.ContainsFunc(runs, func(run scenarioRun) bool {
			return run.condition.name != local && run.HasTurns(row.name, party)
		})
		if isSimulated {
			others = append(others, row)
		} else {
			onlyLocal = append(onlyLocal, row)
		}
	}
	return others, onlyLocal
}

// listChartRows returns the rows that any scenario has. Those of the variants follow the row that they repeat.
func listChartRows(runs []scenarioRun) (rows []chartRow) {
	var variants []chartRow
	for _, run := range runs {
		if run.variant != "" {
			variants = append(variants, chartRow{variantRow, run.variant, run.Run})
			continue
		}
		for _, name := range run.Rows() {
			if row := (chartRow{name: name, title: cmp.Or(rowTitles[name], name)}); !slices.Contains(rows, row) {
				rows = append(rows, row)
			}
		}
	}
	repeated := slices.IndexFunc(rows, func(r chartRow) bool { return r.name == variantRow })
	return slices.Insert(rows, repeated+1, variants...)
}
