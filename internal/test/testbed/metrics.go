package testbed

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"
)

// Names of the router's counters that show whether a repair mechanism ran.
const (
	EarlyCorrections = "ds_early_corrections_total"
	LateCorrections  = "ds_late_corrections_total"
	Buffered         = "ds_buffered_total"
	HintsRecorded    = "ds_owed_total"
	Wiped            = "ds_wiped_total"
	RolledBack       = "ds_rolled_back_total"
	Adopted          = "ds_adopted_total"
	Lost             = "ds_lost_total" // records that the store itself declares lost
)

// Metrics are the samples of a /metrics page by name, summed over their labels.
type Metrics map[string]float64

var opsClient = http.Client{Timeout: 2 * time.Second, Transport: &http.Transport{DisableKeepAlives: true}}

// Fetch returns the HTTP status and body of an ops route. Without a response, it returns 0 and the error.
func Fetch(ctx context.Context, address, route string) (status int, body string) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+address+route, nil)
	if err != nil {
		return 0, err.Error()
	}
	response, err := opsClient.Do(request)
	if err != nil {
		return 0, err.Error()
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil {
		return 0, err.Error()
	}
	return response.StatusCode, string(text)
}

// ScrapeMetrics fetches and parses http://address/metrics.
func ScrapeMetrics(ctx context.Context, address string) (Metrics, error) {
	status, body := Fetch(ctx, address, "/metrics")
	if status != http.StatusOK {
		return nil, fmt.Errorf("%s/metrics: status %d: %s", address, status, body)
	}
	return readMetrics(strings.NewReader(body))
}

// readMetrics reads Prometheus' text format.
func readMetrics(r io.Reader) (Metrics, error) {
	m := Metrics{}
	lines := bufio.NewScanner(r)
	lines.Buffer(nil, 1<<20)
	for lines.Scan() {
		name, value, ok := parseSample(lines.Text())
		if ok {
			m[name] += value
		}
	}
	return m, lines.Err()
}

// parseSample returns a line's metric name, without labels, and its value.
func parseSample(line string) (name string, value float64, ok bool) {
	if line == "" || line[0] == '#' {
		return "", 0, false
	}
	name, rest := line, line
	if i := strings.IndexByte(line, '{'); i >= 0 {
		name, rest = line[:i], line[strings.LastIndexByte(line, '}')+1:]
	} else if i := strings.IndexByte(line, ' '); i >= 0 {
		name, rest = line[:i], line[i:]
	}
	parts := strings.Fields(rest)
	if len(parts) == 0 {
		return "", 0, false
	}
	value, err := strconv.ParseFloat(parts[0], 64)
	return name, value, err == nil
}
