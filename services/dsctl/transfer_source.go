package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"syscall"

	"github.com/alecthomas/kong"

	"github.com/distributedstorage/ds/internal/datatools/archive"
	"github.com/distributedstorage/ds/internal/datatools/dump"
	"github.com/distributedstorage/ds/internal/datatools/objectstore"
	"github.com/distributedstorage/ds/internal/datatools/transfer"
)

// skipFlags are the options for data that the store does not support.
type skipFlags struct {
	SkipUnsupported bool `help:"Skip the values and the search indexes of modules."`
	StringsOnly     bool `help:"Skip all keys that are not strings."`
}

// sourceFlags say what restore and export read.
type sourceFlags struct {
	Match patternList  `placeholder:"PATTERN" help:"Select only the keys that match this pattern, as in SCAN, and no function libraries. May be repeated."`
	DB    databaseList `name:"db" placeholder:"N" help:"Select only the keys of this database, and no function libraries. May be repeated."`
	skipFlags
	pointFlags
	bucketFlags

	target  *targetFlags     // nil for an export
	archive *archive.Archive // set by openSource, unless the source is a dump
	point   archive.Mark     // in that archive
	// location is the archive's, in the form in which a router reports it.
	location string
	// skipsDamaged means that the point has selected keys that can't be read.
	skipsDamaged bool
}

// patternList keeps every byte of each value, also commas and backslashes.
type patternList [][]byte

// Decode implements kong.MapperValue.
func (l *patternList) Decode(ctx *kong.DecodeContext) error {
	token, err := ctx.Scan.PopValue("pattern")
	*l = append(*l, fmt.Append(nil, token.Value))
	return err
}

// databaseList refuses an empty value, which kong would take for no filter at all.
type databaseList []int

// Decode implements kong.MapperValue.
func (l *databaseList) Decode(ctx *kong.DecodeContext) error {
	token, err := ctx.Scan.PopValue("number")
	if err != nil {
		return err
	}
	db, err := strconv.Atoi(fmt.Sprint(token.Value))
	if *l = append(*l, db); err != nil || db < 0 {
		return fmt.Errorf("expected the number of a database, not %q", token.Value)
	}
	return nil
}

func (f *sourceFlags) filter() dump.Filter {
	return dump.Filter{Patterns: f.Match, Databases: f.DB}
}

func (f *sourceFlags) options(s *session, bar *phasedProgress) transfer.Options {
	return transfer.Options{
		StringsOnly: f.StringsOnly, SkipUnsupported: f.SkipUnsupported, Filter: f.filter(), Note: bar.note, Omission: s.omit,
		Verifying: func(read int64) { bar.showPhase("keys verified", read, 0) },
		Loading:   func(done, all int64) { bar.showPhase("members", done, all) },
		Progress:  func(done, all int64) { bar.showPhase("keys", done, all) },

		LoadingString:  func(done, all int64) { bar.showPhase("bytes", done, all) },
		CountFreeBytes: countFreeBytes,
	}
}

// openSource opens a dump, or the archive in a directory or folder. An error may come with lines of advice.
func (f *sourceFlags) openSource(s *session, location string, bar *phasedProgress) (from transfer.Source, advice string, err error) {
	if !isURL(location) {
		if info, err := os.Stat(location); location != stream && err == nil && info.IsDir() || f.choosesPoint() {
			return f.openPoint(s, location, bar)
		}
		from, err = transfer.OpenFile(s.ctx, location, f.filter())
		return from, suggestBackups(location), err
	}
	parent, name, err := f.openParent(location)
	if err != nil {
		return from, "", err
	}
	if folder, err := isFolder(s.ctx, parent, name); err != nil {
		return from, "", err
	} else if folder || f.choosesPoint() {
		return f.openPoint(s, location, bar)
	}
	from, err = transfer.OpenObject(s.ctx, parent, name, f.filter(), func(bytes int64) {
		if bytes >= 1e6 {
			bar.showPhase("MB downloaded", bytes/1e6, 0)
		}
	})
	if errors.Is(err, objectstore.ErrNotFound) {
		advice, err = suggestObjects(s.ctx, parent), fmt.Errorf("there is no dump or archive at %s", location)
	}
	return from, advice, err
}

func (f *sourceFlags) openPoint(s *session, location string, bar *phasedProgress) (from transfer.Source, advice string, err error) {
	store, err := f.openStore(location)
	if err != nil {
		return from, "", err
	}
	switch exists, err := archive.Exists(s.ctx, store); {
	case err != nil && !errors.Is(err, syscall.ENOTDIR):
		return from, "", err
	case exists:
	case f.choosesPoint():
		return from, "", fmt.Errorf("%s is not an archive, which --at, --before-flush and --shift-expiry need", location)
	case isURL(location):
		return from, suggestObjects(s.ctx, store), fmt.Errorf("%s: it is a folder without an archive", location)
	default:
		return from, suggestObjects(s.ctx, store), fmt.Errorf("%s: it is a directory without an archive. %s", location, dump.AppendOnlyAdvice)
	}
	p, err := f.loadPoint(s, store, bar)
	if err != nil {
		return from, f.listCandidates(s, err), err
	}
	open := func(context.Context) (dump.Reader, error) { return p.Open() }
	return transfer.Source{Name: p.String(), Open: open, Close: func() { _ = p.Close() }}, "", nil
}
