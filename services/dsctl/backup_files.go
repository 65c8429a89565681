package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// path returns the name of the backup file, with %F replaced by the date.
func (b *backupCmd) path(now time.Time) (string, error) {
	if b.Keep < 0 || b.Keep > 0 && (strings.Count(b.File, "%F") != 1 || !strings.Contains(filepath.Base(b.File), "%F")) {
		return "", errors.New("--keep needs a positive number, and exactly one %F (the date) in the file name, outside the directory part")
	}
	if b.File == stream {
		return stream, nil
	}
	path := strings.ReplaceAll(b.File, "%F", now.Format(time.DateOnly))
	switch info, err := os.Stat(path); {
	case err != nil:
	case info.IsDir():
		return "", fmt.Errorf("%s is a directory: name a file in it", path)
	case !b.Force && !isStream(path):
		return "", fmt.Errorf("%s exists; --force replaces it", path)
	}
	return path, nil
}

// isStream reports whether path is a pipe or a character device, which has no contents to replace.
func isStream(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode()&(os.ModeNamedPipe|os.ModeCharDevice) != 0
}

// isOpenAs reports whether w writes to the file at path.
func isOpenAs(w io.Writer, path string) bool {
	f, ok := w.(*os.File)
	if !ok {
		return false
	}
	open, openErr := f.Stat()
	named, namedErr := os.Stat(path)
	return openErr == nil && namedErr == nil && os.SameFile(open, named)
}

// removeOlder removes the oldest backups, but never the one that was just written, even if others have
// later dates.
func (b *backupCmd) removeOlder(written string) error {
	if b.Keep == 0 {
		return nil
	}
	before, after, _ := strings.Cut(filepath.Base(b.File), "%F")
	dir := filepath.Dir(b.File)
	all, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	var dates []string // they sort by age
	for _, e := range all {
		date := strings.TrimSuffix(strings.TrimPrefix(e.Name(), before), after)
		if _, err := time.Parse(time.DateOnly, date); err == nil && e.Name() == before+date+after &&
			!e.IsDir() && e.Name() != filepath.Base(written) {
			dates = append(dates, date)
		}
	}
	slices.Sort(dates)
	for _, date := range dates[:max(0, len(dates)+1-b.Keep)] {
		if err := os.Remove(filepath.Join(dir, before+date+after)); err != nil {
			return err
		}
	}
	return nil
}
