package router

import (
	"context"
	"encoding/json"
	"strconv"
	"sync"

	"github.com/distributedstorage/ds/internal/frontend/resp"
	"github.com/distributedstorage/ds/internal/ops/health"
)

// infoReports serves the health report on the client port, as INFO REPORT, so that dsctl status needs no
// second address. INFO runs on an event loop, which must not wait, and a report needs that loop for its
// probe. So each call returns the latest finished report and starts the next one in the background. The
// client repeats the call until report_number reaches the first call's report_next.
type infoReports struct {
	report func(ctx context.Context, withHistory bool) health.Report

	sync.Mutex
	started, finished int64  // numbers of reports; one is built at a time
	latest            string // JSON of report number finished
}

// fields returns the fields of INFO REPORT.
func (p *infoReports) fields() []resp.Setting {
	p.Lock()
	defer p.Unlock()
	next := p.started + 1
	if p.started == p.finished {
		p.started++
		go p.buildReport() // ends within the timeouts of Report
	}
	return []resp.Setting{
		{Name: "report_next", Value: strconv.FormatInt(next, 10)},
		{Name: "report_number", Value: strconv.FormatInt(p.finished, 10)},
		{Name: "report", Value: p.latest},
	}
}

func (p *infoReports) buildReport() {
	text, _ := json.Marshal(p.report(context.Background(), false)) // all its types can be marshaled
	p.Lock()
	defer p.Unlock()
	p.finished, p.latest = p.started, string(text)
}
