package router

import (
	"context"
	"time"

	"github.com/distributedstorage/ds/internal/frontend/respserver"
	"github.com/distributedstorage/ds/internal/ops/health"
)

// volumeTimeout is how long a report waits for the volume, whose disk may hang.
const volumeTimeout = 500 * time.Millisecond

// Volume is what the status page needs to know about the files of a one-container store.
type Volume struct {
	Dump       health.Dump // with the file's name, time and size
	HasArchive bool        // the directory of --archive is on the same disk
}

func unknownContainer() *health.ContainerFacts {
	return &health.ContainerFacts{OffSite: health.OffSite{Kind: health.OffSiteUnknown}}
}

// checkCopies adds the problems of dumps and backups to a report, and describes those copies for a container's page.
func (r *Router) checkCopies(ctx context.Context, rep *health.Report, port *respserver.Server, c *health.ContainerFacts) {
	settings, saves := port.Settings(), port.DescribeSaves()
	if r.cfg.Keeper != nil {
		r.cfg.Keeper.AddProblems(rep)
	}
	rep.CheckSaves(health.Saves{DumpName: r.cfg.DumpName, DumpFailed: saves.Failed, RewriteFailed: saves.Log.Failed})
	volume, known := r.inspectVolume(ctx)
	c.OffSite = rep.CheckOffSite(settings.OffSiteBackupTime, volume.HasArchive)
	c.Durability = settings.Core.Durability
	if known {
		c.Dump = &volume.Dump
		c.Dump.Current, c.Dump.Failed = saves.Kept.Unsaved == 0, saves.Failed
		c.Dump.Automatic = len(settings.SaveRules) > 0
	}
}

// addContainer completes the report of a one-container store. A store that has more servers keeps their page.
func (r *Router) addContainer(rep *health.Report, facts *health.ContainerFacts) {
	if r.cfg.InspectVolume != nil && len(rep.Servers) <= 1 {
		facts.News = r.events.history.listContainerEvents()
		rep.AddContainer(facts)
	}
}

// inspectVolume returns false if the store is no container, or if the disk does not respond. All reports then share
// one blocked goroutine.
func (r *Router) inspectVolume(ctx context.Context) (Volume, bool) {
	if r.cfg.InspectVolume == nil {
		return Volume{}, false
	}
	ctx, cancel := context.WithTimeout(ctx, volumeTimeout)
	defer cancel()
	select {
	case result := <-r.volumeReads.DoChan("", func() (any, error) { return r.cfg.InspectVolume(), nil }):
		return result.Val.(Volume), true
	case <-ctx.Done():
		return Volume{}, false
	}
}
