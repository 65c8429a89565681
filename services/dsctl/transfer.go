package main

import (
	"errors"
	"fmt"
	"syscall"
	"time"

	"github.com/distributedstorage/ds/internal/ops/dump"
	"github.com/distributedstorage/ds/internal/ops/health"
	"github.com/distributedstorage/ds/internal/ops/transfer"
)

// stream is the file name that stands for standard input or output.
const stream = "-"

type backupCmd struct {
	File  string `arg:"" type:"verbatim" help:"Where to write it; .zst or .gz at the end compresses it. %F stands for the date. - = standard output, compressed by zstd."`
	Force bool   `help:"Replace the file if it exists."`
	Fast  bool   `help:"Do not rest while others use the store."`
	Keep  int    `help:"Afterwards remove all but the latest so many files whose names differ in the date; 0 = none."`
}

// Run writes a backup. The exit status is 1 if the same command may succeed later.
func (b *backupCmd) Run(s *session) error {
	path, err := b.path(time.Now())
	if err != nil {
		return err
	}
	bar := newProgressBar(s.notes, "keys")
	began := time.Now()
	o := transfer.Options{Fast: b.Fast, Progress: bar.show, Note: bar.note}
	var res transfer.Result
	if path == stream && isTerminal(s.out) {
		return errors.New("a terminal can't show a backup: > FILE keeps it")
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
		return fmt.Errorf("%w\n  what was written is no backup", err)
	} else if errors.Is(err, syscall.EROFS) {
		return fmt.Errorf("%w: in a container, let it write to standard output (backup - > FILE)", err)
	} else if err != nil {
		return fmt.Errorf("%w\n  nothing was changed at %s", err, path)
	}
	if err := b.removeOlder(path); err != nil {
		return fmt.Errorf("the backup %s is complete, but older ones could not be removed: %w", path, err)
	}
	return s.show(res, func() {
		fmt.Fprintf(s.out, "one moment, %s: %s keys, %s, %s. Writes were held for %s.\n", res.Moment.UTC().Format("2006-01-02 15:04:05 UTC"),
			health.Grouped(res.Keys), formatSize(res.Bytes), time.Since(began).Round(100*time.Millisecond), res.Held.Round(time.Millisecond))
	})
}

type restoreCmd struct {
	File        string `arg:"" type:"verbatim" help:"A Redis dump, or JSON Lines, compressed or not; - = standard input."`
	Replace     bool   `help:"The store may have keys; those that are in the file too are overwritten."`
	StringsOnly bool   `help:"Leave out keys that are not strings."`
}

// Run restores a file.
func (r *restoreCmd) Run(s *session) error {
	bar := newProgressBar(s.notes, "keys")
	res, err := transfer.Restore(s.ctx, s.address(), r.File, r.Replace, transfer.Options{StringsOnly: r.StringsOnly, Progress: bar.show, Note: bar.note})
	bar.end()
	if err != nil {
		return err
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
		{res.Expired, "had expired"}, {skipped, "of other types left out"}, {res.Functions, "function libraries left out"},
		{res.Evicted, "keys evicted meanwhile (maxmemory)"},
	} {
		if part.n > 0 {
			text += ", " + health.Grouped(part.n) + " " + part.what
		}
	}
	return text
}

type exportCmd struct {
	File        string `arg:"" type:"verbatim" help:"A backup, or any other file that restore takes; - = standard input."`
	Resp        bool   `help:"Write commands for redis-cli --pipe, in place of JSON Lines."`
	StringsOnly bool   `help:"Leave out keys that are not strings."`
}

// Run writes a file to standard output in another format.
func (e *exportCmd) Run(s *session) error {
	to := dump.NewJSON(s.out)
	if e.Resp {
		to = dump.NewCommands(s.out)
	}
	return transfer.Export(s.ctx, e.File, to, transfer.Options{StringsOnly: e.StringsOnly, Note: func(text string) { fmt.Fprintln(s.notes, "dsctl: "+text) }})
}
