package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"syscall"
	"time"

	"github.com/distributedstorage/ds/internal/datatools/dump"
	"github.com/distributedstorage/ds/internal/datatools/transfer"
	"github.com/distributedstorage/ds/internal/ops/health"
)

// stream is the file name that stands for standard input or output.
const stream = "-"

type backupCmd struct {
	File  string `arg:"" type:"verbatim" help:"Output file, compressed if its name ends in .zst or .gz. %F is replaced by the date, or else %T by the date and time. - writes to standard output, compressed with zstd."`
	Force bool   `help:"Replace the file if it exists."`
	Fast  bool   `help:"Do not throttle the backup. This may raise the latency of other clients."`
	Keep  int    `help:"After the backup, keep only this many of the newest files that match the name with %F or %T; 0 keeps all."`
}

// Run writes a backup. The exit status is 1 if the same command may succeed later.
func (b *backupCmd) Run(s *session) error {
	path, err := b.path(time.Now())
	if err != nil {
		return err
	}
	bar := newProgressBar(s.notes, "keys")
	began := time.Now()
	o := transfer.Options{Fast: b.Fast, SetApart: b.Keep > 0, Progress: bar.show, Note: bar.note}
	var res transfer.Result
	if path == stream && isTerminal(s.out) {
		return errors.New("refusing to write a backup to a terminal: redirect it with > FILE")
	} else if path == stream {
		res, err = transfer.BackupTo(s.ctx, s.address(), s.out, o)
		s.out = s.notes
	} else {
		if isOpenAs(s.out, path) { // such as /dev/stdout
			s.out = s.notes
		}
		res, err = transfer.Backup(s.ctx, s.address(), path, o)
	}
	bar.end()
	if errors.Is(err, transfer.ErrNotConverged) {
		fmt.Fprintf(s.notes, "dsctl: %v\n", err)
		s.status = exitNo
		return nil
	} else if err != nil && (path == stream || isStream(path)) {
		return fmt.Errorf("%w\n  the output is not a valid backup", err)
	} else if errors.Is(err, syscall.EROFS) {
		return fmt.Errorf("%w: in a container, write to standard output (backup - > FILE)", err)
	} else if err != nil {
		return fmt.Errorf("%w\n  nothing was changed at %s", err, path)
	}
	if path = cmp.Or(res.ApartAs, path); len(res.Damaged) > 0 {
		s.status = exitIncomplete
		defer printLeftOut(s.notes, res.Damaged)
	}
	if err := b.removeOlder(path, len(res.Damaged) > 0); err != nil {
		return fmt.Errorf("the backup %s was written, but older ones could not be removed: %w", path, err)
	}
	if placeholder, _ := b.stamp(); placeholder == "%T" || res.ApartAs != "" {
		fmt.Fprintln(s.notes, "dsctl: wrote "+path)
	}
	return s.show(res, func() {
		fmt.Fprintf(s.out, "snapshot at %s: %s keys, %s, took %s. Writes were paused for %s.\n", res.Moment.UTC().Format("2006-01-02 15:04:05 UTC"),
			health.Grouped(res.Keys), formatSize(res.Bytes), time.Since(began).Round(100*time.Millisecond), res.Held.Round(time.Millisecond))
	})
}

// printLeftOut names the keys that a backup lacks.
func printLeftOut(notes io.Writer, keys []transfer.DamagedKey) {
	for _, k := range keys {
		fmt.Fprintf(notes, "dsctl: left out %q in database %d: %s\n", k.Name(), k.DB, k.Cause)
	}
	fmt.Fprintf(notes, "dsctl: the backup is incomplete: it has all keys except the damaged ones (%s). Restore, salvage or delete those, and back up again\n",
		health.Grouped(int64(len(keys))))
}

// skipFlags are the options for data that the store does not support.
type skipFlags struct {
	SkipUnsupported bool `help:"Skip the values of modules."`
	StringsOnly     bool `help:"Skip all keys that are not strings."`
}

func (f *skipFlags) options(note func(string)) transfer.Options {
	return transfer.Options{StringsOnly: f.StringsOnly, SkipUnsupported: f.SkipUnsupported, Note: note}
}

type restoreCmd struct {
	File    string `arg:"" type:"verbatim" help:"A Redis dump (RDB) or JSON Lines, optionally compressed; - reads standard input."`
	Replace bool   `help:"Allow a store that is not empty, and overwrite keys that also exist in the file."`
	skipFlags
}

// Run restores a file.
func (r *restoreCmd) Run(s *session) error {
	bar := newProgressBar(s.notes, "keys")
	o := r.options(bar.note)
	o.Progress = bar.show
	res, err := transfer.Restore(s.ctx, s.address(), r.File, r.Replace, o)
	bar.end()
	if err != nil {
		return fmt.Errorf("%w%s", err, suggestBackups(r.File))
	}
	return s.show(res, func() { fmt.Fprintln(s.out, summarizeRestore(res)) })
}

func summarizeRestore(res transfer.Restored) string {
	var skipped int64
	for _, n := range res.Skipped.Keys {
		skipped += n
	}
	text := health.Grouped(res.Keys) + " keys restored"
	for _, part := range []struct {
		n    int64
		what string
	}{
		{res.Libraries, "function libraries restored"}, {res.Expired, "already expired"}, {skipped, "of other types skipped"}, {res.Functions, "function libraries skipped"},
		{res.Evicted, "keys evicted during the restore (maxmemory)"},
	} {
		if part.n > 0 {
			text += ", " + health.Grouped(part.n) + " " + part.what
		}
	}
	return text
}

type exportCmd struct {
	File string `arg:"" type:"verbatim" help:"A backup, or any other file that restore accepts; - reads standard input."`
	Resp bool   `help:"Write commands for redis-cli --pipe instead of JSON Lines."`
	skipFlags
}

// Run writes a file to standard output in another format.
func (e *exportCmd) Run(s *session) error {
	to := dump.NewJSON(s.out)
	if e.Resp {
		to = dump.NewCommands(s.out)
	}
	return transfer.Export(s.ctx, e.File, to, e.options(func(text string) { fmt.Fprintln(s.notes, "dsctl: "+text) }))
}
