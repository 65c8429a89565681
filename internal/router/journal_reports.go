package router

import (
	"time"

	"go.uber.org/zap"

	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/router/journal"
)

// reporter gives the core what became of its journal operations. The journal calls it from one
// goroutine, but for a failure, which may come beside.
type reporter struct {
	r       *Router
	journal *journal.Journal
	batch   []step.Input
}

// startJournal lets the journal write.
func (r *Router) startJournal(j *journal.Journal) {
	p := &reporter{r: r, journal: j}
	if r.cfg.Lead != nil {
		j.StartThrough(r.cfg.Lead.Commit, p.report)
	} else {
		j.Start(p.report)
	}
}

func (p *reporter) report(report *journal.Report) {
	if report.Err != nil {
		p.r.journalFailed(p.journal, report.Err)
		return
	}
	batch := p.batch[:0]
	if report.Synced != 0 {
		p.r.metrics.syncs.Observe(report.Took.Seconds())
		p.r.metrics.synced.Inc()
		p.r.tellSlow(report.Took)
		batch = append(batch, step.Input{Kind: step.InJournalSynced, Seq: report.Synced})
	}
	for i := range report.Rows {
		row := &report.Rows[i]
		batch = append(batch, step.Input{Kind: step.InJournalRow, Token: row.Token, Found: row.Found, Bytes: row.Value, Shared: row.Own})
	}
	p.r.stepFrom(p.journal, batch)
	clear(batch)
	p.batch = batch
}

// slowSync is how long a sync may take without a word in the log, as on servers.
const slowSync = 500 * time.Millisecond

// tellSlow names the journal's disk when a sync takes long: so does whatever waits for it.
func (r *Router) tellSlow(sync time.Duration) {
	if sync >= slowSync {
		r.log.Warn("the journal's disk is slow", zap.Duration("sync", sync), zap.String("data", r.cfg.Data))
	}
}
