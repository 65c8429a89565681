package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"github.com/distributedstorage/ds/internal/datatools/archive"
	"github.com/distributedstorage/ds/internal/datatools/objectstore"
	"github.com/distributedstorage/ds/internal/datatools/respclient"
	"github.com/distributedstorage/ds/internal/ops/health"
	bytesize "github.com/distributedstorage/ds/internal/sys/size"
)

type archiveCmd struct {
	Run    archiveRunCmd    `cmd:"" help:"Back up every change to a bucket or a directory, until Ctrl-C."`
	List   archiveListCmd   `cmd:"" help:"Show the restorable periods of an archive, with its gaps and flushes."`
	Verify archiveVerifyCmd `cmd:"" help:"Check every segment of an archive, and read its keys as a restore does. Exit status: 0 intact, 1 damaged or without a restore point, 2 error."`
	Stop   archiveStopCmd   `cmd:"" help:"Turn archiving off: end the archiver, the alert, and the store's hold on deleted keys. The archive stays restorable."`
}

// archiveLocation is the argument of the commands that access an archive.
type archiveLocation struct {
	URL string `arg:"" optional:"" type:"verbatim" help:"s3://BUCKET/PREFIX, or a directory. The default is $$DS_ARCHIVE."`
	bucketFlags
}

func (l *archiveLocation) openLocation() (objectstore.Store, error) {
	url := cmp.Or(l.URL, os.Getenv("DS_ARCHIVE"))
	if url == "" {
		return nil, errors.New("name the archive, as an argument or in DS_ARCHIVE: s3://BUCKET/PREFIX, or a directory")
	}
	return l.openStore(url)
}

func (l *archiveLocation) openArchive(s *session) (*archive.Archive, error) {
	store, err := l.openLocation()
	if err != nil {
		return nil, err
	}
	if _, err := archive.Exists(s.ctx, store); err != nil { // Open would take a wrong endpoint for an outage, and wait
		return nil, err
	}
	return archive.Open(s.ctx, store)
}

func (s *session) routerEndpoint() respclient.Endpoint {
	a := s.address()
	return respclient.Endpoint{Addr: a.Host, User: a.User, Password: a.Password, TLS: a.TLS}
}

type archiveRunCmd struct {
	archiveLocation
	Keep       string `env:"DS_ARCHIVE_KEEP" placeholder:"7d" help:"How long points stay restorable, such as 36h or 30d; 0 keeps all. The default is 7d."`
	Spool      string `env:"DS_ARCHIVE_SPOOL" placeholder:"DIR" help:"Directory for changes that are not uploaded yet. The default is in the user's cache directory."`
	SpoolLimit string `env:"DS_ARCHIVE_SPOOL_LIMIT" placeholder:"1GiB" help:"Size of the spool at which the archiver stops reading changes. The default is 1GiB."`
	NewBase    bool   `help:"Copy all keys again now, so that new restore points do not depend on a damaged segment."`
}

// Run archives the store.
func (r *archiveRunCmd) Run(s *session) (err error) {
	cfg := archive.Config{Router: s.routerEndpoint(), Timeout: s.cli.Timeout, Spool: r.Spool, NewBase: r.NewBase}
	cfg.Note = func(text string) {
		fmt.Fprintf(s.notes, "%s archive: %s\n", time.Now().UTC().Format(time.RFC3339), text)
	}
	var ok bool
	if cfg.Keep, ok = parseDays(cmp.Or(r.Keep, "7d")); !ok {
		return fmt.Errorf("--keep takes a duration such as 36h or 7d, or 0 to keep all; not %q", r.Keep)
	}
	if cfg.SpoolBytes, ok = bytesize.Parse(cmp.Or(r.SpoolLimit, "1GiB")); !ok || cfg.SpoolBytes <= 0 {
		return fmt.Errorf("--spool-limit takes a size such as 500MiB; not %q", r.SpoolLimit)
	}
	if cfg.Store, err = r.openLocation(); err != nil {
		return err
	}
	if cfg.Spool == "" {
		cache, err := os.UserCacheDir()
		if cfg.Spool = filepath.Join(cache, "dsctl"); err != nil || os.MkdirAll(cfg.Spool, 0o700) != nil {
			return runWithTemporarySpool(s, cfg)
		}
	}
	return archive.Run(s.ctx, cfg)
}

// runWithTemporarySpool serves a user without a home directory.
func runWithTemporarySpool(s *session, cfg archive.Config) (err error) {
	if cfg.Spool, err = os.MkdirTemp("", "dsctl-"); err != nil {
		return fmt.Errorf("the spool can't be created: %w: choose a directory with --spool", err)
	}
	defer os.RemoveAll(cfg.Spool)
	cfg.Note("the spool is temporary, and is removed at the end: choose a lasting one with --spool")
	return archive.Run(s.ctx, cfg)
}

type archiveListCmd struct {
	archiveLocation
	Limit int `default:"100" help:"Show at most this many of the latest periods, and as many flushes."`
}

// Run shows an archive's timeline.
func (l *archiveListCmd) Run(s *session) error {
	if l.Limit < 1 {
		return errors.New("--limit must be at least 1")
	}
	a, err := l.openArchive(s)
	if err != nil {
		return err
	}
	t, err := a.ReadTimeline(s.ctx, l.Limit)
	if err != nil && len(t.Periods) == 0 {
		return err
	}
	return cmp.Or(s.show(t, func() { printTimeline(s.out, t) }), err)
}

func printTimeline(out io.Writer, t archive.Timeline) {
	if len(t.Periods) == 0 {
		fmt.Fprintln(out, "no restore point yet: the first base is not complete")
		return
	}
	if t.Truncated {
		fmt.Fprintf(out, "earlier periods or flushes are left out (--limit); the oldest restore point is %s\n", t.Oldest)
	}
	flushes := t.Flushes
	for i, p := range t.Periods {
		if i > 0 {
			fmt.Fprintf(out, "gap of %s\n", p.From.Time().Sub(t.Periods[i-1].To.Time()))
		}
		fmt.Fprintf(out, "restorable from %s to %s\n", p.From, p.To)
		for ; len(flushes) > 0 && flushes[0].Before.Segment <= p.To.Segment; flushes = flushes[1:] {
			fmt.Fprintln(out, "  "+describeFlush(flushes[0]))
		}
	}
	fmt.Fprintf(out, "%s segments; the newest restore point is %s old\n", health.Grouped(t.Segments), formatAge(t.Newest))
	if t.Base {
		fmt.Fprintln(out, "a new base has begun, and is not complete yet")
	}
}

type archiveVerifyCmd struct {
	archiveLocation
	Since string `placeholder:"TIME" help:"Check only the restore points since this time, such as --since=-1d. --since=-0s checks the newest."`
}

// Run verifies an archive.
func (c *archiveVerifyCmd) Run(s *session) error {
	began := time.Now()
	since, err := parseMoment("--since", c.Since, began)
	if err != nil {
		return err
	}
	bar := newPhasedProgress(s.notes)
	var v archive.Verified
	a, err := c.openArchive(s)
	if err == nil {
		a.Progress = bar.showSegments
		v, err = a.Verify(s.ctx, since)
	}
	switch bar.end(); {
	case archive.IsDefect(err) && !errors.Is(err, archive.ErrTooNew):
		err = fmt.Errorf("%w\n  the points from there to the next base can't be restored\n  %s", err, adviseOnDefect(s, a, v.To))
		fallthrough
	case errors.Is(err, archive.ErrNoPoint):
		bar.note(err.Error())
		s.status = exitNo
		return nil
	case err != nil:
		return err
	}
	for _, key := range v.Damaged {
		bar.note(fmt.Sprintf("at %s, %v", v.DamagedAt, key))
		s.status = exitNo
	}
	if time.Since(v.To.Time()) > time.Minute+time.Since(began) {
		bar.note(fmt.Sprintf("the newest restore point is %s old, so nothing seems to be archived here now", formatAge(v.To)))
	}
	return s.show(v, func() {
		fmt.Fprintf(s.out, "the segments of %s restore points from %s to %s are intact. The newest has %s keys and %d function libraries.\n",
			health.Grouped(v.Points), v.From, v.To, health.Grouped(v.Keys), v.Libraries)
	})
}

// adviseOnDefect verifies the newest base, if that is later than the last intact point. a may be nil.
func adviseOnDefect(s *session, a *archive.Archive, intact archive.Mark) string {
	if a == nil || !a.IsContinuable() {
		return "an archiver that starts can't continue after a damaged last segment: archive to a new prefix or directory"
	} else if a.LatestBase().Segment > intact.Segment {
		if v, err := a.Verify(s.ctx, a.LatestBase().Time()); err == nil {
			return fmt.Sprintf("the segments of the newest points are intact, so no new base is needed: --since %s checks only those", v.From)
		}
	}
	return "to take a base now, run dsctl archive stop and restart the leading router, or start your own archiver with --new-base"
}

type archiveStopCmd struct{}

// Run turns archiving off.
func (*archiveStopCmd) Run(s *session) error {
	if err := archive.Stop(s.ctx, s.routerEndpoint(), s.cli.Timeout); err != nil {
		return err
	}
	return s.show(map[string]bool{"stopped": true}, func() {
		fmt.Fprintln(s.out, "archiving is off. An archiver that starts or reconnects turns it on again, with a new base.")
	})
}
