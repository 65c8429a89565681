package main

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/distributedstorage/ds/internal/datatools/archive"
	"github.com/distributedstorage/ds/internal/datatools/objectstore"
	"github.com/distributedstorage/ds/internal/datatools/respclient"
	bytesize "github.com/distributedstorage/ds/internal/sys/size"
)

type archiveCmd struct {
	Run     archiveRunCmd     `cmd:"" help:"Back up every change to a bucket or a directory, until Ctrl-C."`
	List    archiveListCmd    `cmd:"" help:"Show the restorable periods of an archive, with its gaps, flushes and mass deletions."`
	History archiveHistoryCmd `cmd:"" help:"Show when keys were changed and deleted, and the restore point just before."`
	Verify  archiveVerifyCmd  `cmd:"" help:"Check every segment of an archive, and read its keys as a restore does. Exit status: 0 intact, 1 damaged or without a restore point in the period, 2 error, 3 the archive ends before the period does."`
	Stop    archiveStopCmd    `cmd:"" help:"Turn archiving off: end the archiver, the alert, and the store's hold on deleted keys. The archive stays restorable."`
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
	Keep       string `env:"DS_ARCHIVE_KEEP" placeholder:"7d" help:"How long points stay restorable, such as 36h or 30d; 0 keeps all. The default is the period that the archive records, or 7d. A shorter period applies a day later."`
	ForceKeep  bool   `help:"Apply a shorter --keep at once."`
	Spool      string `env:"DS_ARCHIVE_SPOOL" placeholder:"DIR" help:"Directory of the upload queue, in which changes wait until they are uploaded. The default is in the user's cache directory."`
	SpoolLimit string `env:"DS_ARCHIVE_SPOOL_LIMIT" placeholder:"1GiB" help:"Size of the upload queue at which the archiver stops reading changes. The default is 1GiB."`
	NewBase    bool   `help:"Copy all keys again now, so that new restore points do not depend on a damaged segment."`
}

// Run archives the store.
func (r *archiveRunCmd) Run(s *session) (err error) {
	cfg := archive.Config{Router: s.routerEndpoint(), Timeout: s.cli.Timeout, Spool: r.Spool, NewBase: r.NewBase}
	cfg.Note = func(text string) {
		fmt.Fprintf(s.notes, "%s archive: %s\n", time.Now().UTC().Format(time.RFC3339), text)
	}
	if r.Keep != "" {
		period, ok := parseDays(r.Keep)
		if !ok {
			return fmt.Errorf("--keep takes a duration such as 36h or 7d, or 0 to keep all; not %q", r.Keep)
		}
		cfg.Keep = archive.Keep{Period: &period, Force: r.ForceKeep}
	}
	var ok bool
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
		return fmt.Errorf("the upload queue can't be created: %w: choose a directory with --spool", err)
	}
	defer os.RemoveAll(cfg.Spool)
	cfg.Note("the upload queue is temporary, and is removed at the end: choose a lasting one with --spool")
	return archive.Run(s.ctx, cfg)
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
