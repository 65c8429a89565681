//go:build linux

package main

import (
	"context"
	"fmt"
	"time"

	"github.com/distributedstorage/ds/internal/test/testbed"
)

// journalSyncs is the metric that counts the router's journal syncs.
const journalSyncs = "ds_journal_sync_seconds_count"

// measureFsyncs counts the journal syncs that reads cause while server 0 is down.
func measureFsyncs(ctx context.Context, s *faultRig) error {
	if err := s.killServer0(ctx); err != nil {
		return err
	}
	if err := sleep(ctx, 3*time.Second); err != nil { // settled-through is saved once more
		return err
	}
	before, err := testbed.ScrapeMetrics(ctx, s.Ops)
	if err != nil {
		return err
	}
	reads, err := measureLoad("GETs while server 0 is down", s.plan("GET"), 5*time.Second)
	if err != nil {
		return err
	}
	after, err := testbed.ScrapeMetrics(ctx, s.Ops)
	syncs := after[journalSyncs] - before[journalSyncs]
	fmt.Printf("%.0f journal syncs for %d GETs: %.3f per 10,000\n", syncs, reads.Commands, syncs*10_000/float64(reads.Commands))
	return err
}
