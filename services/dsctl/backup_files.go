package main

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/distributedstorage/ds/internal/datatools/transfer"
)

// stamp returns the placeholder in the name of the backup file, and the layout of the time that replaces it.
func (b *backupCmd) stamp() (placeholder, layout string) {
	if strings.Contains(b.File, "%T") && !strings.Contains(b.File, "%F") {
		return "%T", "2006-01-02T150405"
	}
	return "%F", time.DateOnly
}

// path returns the name of the backup file, with its placeholder replaced.
func (b *backupCmd) path(now time.Time) (string, error) {
	placeholder, layout := b.stamp()
	if b.Keep < 0 || b.Keep > 0 && (strings.Count(b.File, placeholder) != 1 || !strings.Contains(filepath.Base(b.File), placeholder)) {
		return "", errors.New("--keep needs a positive number, and exactly one %F (the date) or %T (date and time) in the file name, outside the directory part")
	}
	if b.File == stream {
		return stream, nil
	}
	path := strings.ReplaceAll(b.File, placeholder, now.Format(layout))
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
// later dates. Incomplete backups are counted separately, so they displace only each other. They are also
// removed with a complete backup of the same or a later date.
func (b *backupCmd) removeOlder(written string, incomplete bool) error {
	if b.Keep == 0 {
		return nil
	}
	dir := filepath.Dir(b.File)
	all, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	all = slices.DeleteFunc(all, func(e os.DirEntry) bool { return e.IsDir() || e.Name() == filepath.Base(written) })
	names, apart := b.selectBackups(all, ""), b.selectBackups(all, transfer.IncompleteSuffix)
	if incomplete {
		names, apart = apart, nil
	}
	names = names[:max(0, len(names)+1-b.Keep)]
	if len(names) > 0 {
		newest := names[len(names)-1] + transfer.IncompleteSuffix
		names = append(names, slices.DeleteFunc(apart, func(name string) bool { return name > newest })...)
	}
	for _, name := range names {
		if err := os.Remove(filepath.Join(dir, name)); err != nil {
			return err
		}
	}
	return nil
}

// selectBackups returns the names that consist of the backup's name with any date, and the suffix. For
// entries that are sorted by name, the oldest is first.
func (b *backupCmd) selectBackups(entries []os.DirEntry, suffix string) (names []string) {
	placeholder, layout := b.stamp()
	before, after, _ := strings.Cut(filepath.Base(b.File)+suffix, placeholder)
	for _, e := range entries {
		date := strings.TrimSuffix(strings.TrimPrefix(e.Name(), before), after)
		if _, err := time.Parse(layout, date); err == nil && e.Name() == before+date+after {
			names = append(names, e.Name())
		}
	}
	return names
}

// suggestBackups names the dumps in the directory of a missing file, since a container has no shell to list
// them. It returns "" if the file exists or there are none.
func suggestBackups(path string) string {
	const limit = 100
	if _, err := os.Stat(path); path == stream || !errors.Is(err, os.ErrNotExist) {
		return ""
	}
	names, _ := fs.Glob(os.DirFS(filepath.Dir(path)), "*.rdb*")
	if len(names) == 0 {
		return ""
	}
	return "\n  its directory has " + strings.Join(names[max(0, len(names)-limit):], ", ")
}
