package main

import (
	"slices"
	"time"
)

// point is one sample of a series.
type point struct {
	at    time.Duration // since the load began
	value float64
}

// tolerance is the growth of a series that does not count as a trend.
type tolerance struct {
	warmUp   time.Duration // caches and logs fill for at least this long
	absolute float64       // in the unit of the series
	relative float64       // as a share of the first level, on top of absolute
}

const (
	windows = 3
	// minSamples is the smallest window that gives usable quantiles.
	minSamples = 6
)

// level summarizes a window. The quantiles ignore the spikes and dips of failovers.
type level struct{ low, median, high float64 }

// trend is the verdict on a series.
type trend struct {
	conclusive bool // false: too few samples remain after the warm-up
	grows      bool
	levels     [windows]level
}

// detectTrend drops the warm-up, at least the first quarter of the run, and splits the rest into three
// windows.
//
// The series grows if its troughs and its peaks both end higher than they began, by more than the
// tolerance, and it still rises between the last two windows. A sawtooth keeps its troughs or its peaks,
// and a slow warm-up has stopped rising.
func detectTrend(series []point, t tolerance) (result trend) {
	if len(series) == 0 {
		return result
	}
	warmUp := max(t.warmUp, series[len(series)-1].at/4)
	var values []float64
	for _, p := range series {
		if p.at >= warmUp {
			values = append(values, p.value)
		}
	}
	if len(values) < windows*minSamples {
		return result
	}
	for i := range windows {
		window := values[i*len(values)/windows : (i+1)*len(values)/windows]
		result.levels[i] = level{quantile(window, 0.1), quantile(window, 0.5), quantile(window, 0.9)}
	}
	first, middle, last := result.levels[0], result.levels[1], result.levels[2]
	allowed := t.absolute + t.relative*first.median
	result.conclusive = true
	result.grows = min(last.low-first.low, last.high-first.high) > allowed && last.median-middle.median > allowed/4
	return result
}

// latencySlack is a difference between two p99 values, in milliseconds, that scheduling alone explains.
const latencySlack = 2

// latencyGrows compares p99 with a control: a fresh store under the same load at the same time. A machine
// that got busier slows both stores, so a rising series counts only if the aged store is the slower one. A
// machine that got quieter hides a rise, so a much slower aged store counts without one.
func latencyGrows(series trend, aged, fresh float64) bool {
	return series.grows && aged > 1.5*fresh+latencySlack || aged > 4*fresh+latencySlack
}

// quantile returns the value that the share q of the values does not exceed, or 0 if there are none.
func quantile(values []float64, q float64) float64 {
	if len(values) == 0 {
		return 0
	}
	return slices.Sorted(slices.Values(values))[int(q*float64(len(values)-1)+0.5)]
}
