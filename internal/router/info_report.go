package router

import (
	"context"
	"encoding/json"
	"strconv"
	"sync"

	"github.com/distributedstorage/ds/internal/frontend/resp"
)

// infoReports serves the health report on the client port, as INFO REPORT, so that dsctl status needs no
// second address. INFO runs on an event loop, which must not wait, and a report needs that loop for its
// probe. So each call returns the latest finished report and starts the next one in the background. The
// client repeats the call until report_number reaches the first call's report_next.
type infoReports struct {
	sync.Mutex
	started, finished int64  // numbers of reports; one is built at a time
	latest            string // JSON of report number finished
}

// infoReport returns the fields of INFO REPORT.
func (r *Router) infoReport() []resp.Setting {
	p := &r.infoReports
	p.Lock()
	defer p.Unlock()
	next := p.started + 1
	if p.started == p.finished {
		p.started++
		go r.buildInfoReport() // ends within the timeouts of Report
	}
	return []resp.Setting{
		{Name: "report_next", Value: strconv.FormatInt(next, 10)},
		{Name: "report_number", Value: strconv.FormatInt(p.finished, 10)},
		{Name: "report", Value: p.latest},
	}
}

func (r *Router) buildInfoReport() {
	report := r.Report
	if l := r.cfg.Leadership; l != nil && l.Report != nil {
		report = l.Report
	}
	text, _ := json.Marshal(report(context.Background(), false)) // all its types can be marshaled
	p := &r.infoReports
	p.Lock()
	defer p.Unlock()
	p.finished, p.latest = p.started, string(text)
}
