package standalone

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/binary"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/distributedstorage/ds/internal/datatools/transfer"
	"github.com/distributedstorage/ds/internal/ops/config"
	"github.com/distributedstorage/ds/internal/sys/hostfs"
)

// A dump is restored into a private store in importingDir. Its renaming to importedDir commits the import,
// and the nodes' directories then move into place. So no client sees a part of the keys, even after a crash.
const importingDir, importedDir = ".importing", ".imported"

// importDump imports the data of a Redis, if the directory has no store yet.
func importDump(ctx context.Context, s config.Standalone, log *zap.Logger) error {
	in := func(name string) string { return filepath.Join(s.Data, name) }
	if !exists(in(importedDir)) {
		if exists(in(config.RouterDir)) || exists(in(serverDir(0))) {
			warnOfNewerDump(&s, log)
			return nil
		}
		if err := checkAppendOnlyFiles(&s); err != nil || !exists(in(s.Redis.Dump)) {
			return err
		}
		err := os.RemoveAll(in(importingDir))
		if err == nil {
			err = restoreDump(ctx, s, in(s.Redis.Dump), in(importingDir), log)
		}
		if err == nil {
			err = os.Rename(in(importingDir), in(importedDir))
		}
		if err != nil {
			_ = os.RemoveAll(in(importingDir))
			return fmt.Errorf("%s can't be imported: %w\n  The file is unchanged. To start empty, move it out of %s; "+
				"dsctl restore can then load it with options", in(s.Redis.Dump), err, s.Data)
		}
	}
	return moveEntries(in(importedDir), s.Data)
}

// warnOfNewerDump is for a volume on which Redis has run again. Each start changes the router's directory.
func warnOfNewerDump(s *config.Standalone, log *zap.Logger) {
	dump := filepath.Join(s.Data, s.Redis.Dump)
	if info, err := os.Stat(filepath.Join(s.Data, config.RouterDir)); err == nil && readDumpTime(dump).After(info.ModTime()) {
		log.Warn("the dump is newer than the store's last start, and is not imported: if a Redis wrote it, "+
			"load it with FLUSHALL and dsctl restore", zap.String("file", dump))
	}
}

// moveEntries durably moves the contents of a directory to its parent, and removes it.
func moveEntries(from, parent string) error {
	entries, err := os.ReadDir(from)
	if err == nil {
		err = hostfs.SyncDir(hostfs.FS, parent)
	}
	for i := 0; i < len(entries) && err == nil; i++ {
		err = os.Rename(filepath.Join(from, entries[i].Name()), filepath.Join(parent, entries[i].Name()))
	}
	if err == nil {
		err = hostfs.SyncDir(hostfs.FS, parent)
	}
	if err != nil {
		return err
	}
	return os.Remove(from)
}

// restoreDump creates a store in dir. That has the sizes of the real one, but none of its ports, users,
// renamed commands or eviction.
func restoreDump(ctx context.Context, real config.Standalone, dump, dir string, log *zap.Logger) error {
	log.Warn("importing the dump of a Redis; clients can connect afterwards", zap.String("file", dump))
	private := config.Standalone{Router: config.DefaultRouter(), Memory: real.Memory}
	private.Core, private.MaxKey, private.RequestBytes = real.Core, real.MaxKey, real.RequestBytes
	private.Clients, private.Servers, private.SecretFile = "127.0.0.1:0", "127.0.0.1:0", real.SecretFile
	private.Data, private.Password = dir, rand.Text()
	s := newStore(private, log.WithOptions(zap.IncreaseLevel(zap.ErrorLevel)), nil)
	defer s.stopNodes()
	if err := s.startNodes(ctx); err != nil {
		return err
	}
	s.AwaitInSync(ctx)
	logged := time.Now()
	res, err := transfer.Restore(ctx, transfer.Address{Host: s.ClientsAddr(), Password: private.Password}, dump, true, transfer.Options{
		Note: func(text string) { log.Warn(text, zap.String("file", dump)) },
		Progress: func(done, all int64) {
			if time.Since(logged) > 5*time.Second {
				logged = time.Now()
				log.Info("importing the dump", zap.Int64("keys", done), zap.Int64("of", all))
			}
		},
	})
	if err == nil {
		log.Warn("the dump is imported, and will not be read again", zap.Int64("keys", res.Keys), zap.Int64("expired", res.Expired))
	}
	return err
}

// checkAppendOnlyFiles fails if Redis' log may have writes that its dump lacks.
func checkAppendOnlyFiles(s *config.Standalone) error {
	dir := filepath.Join(s.Data, s.Redis.AppendDir)
	files := []string{filepath.Join(s.Data, s.Redis.AppendFile)}
	entries, err := os.ReadDir(dir)
	if err != nil && !os.IsNotExist(err) {
		return err
	}
	for _, e := range entries {
		files = append(files, filepath.Join(dir, e.Name()))
	}
	dumped := readDumpTime(filepath.Join(s.Data, s.Redis.Dump))
	i := slices.IndexFunc(files, func(file string) bool {
		info, err := os.Stat(file)
		return !os.IsNotExist(err) && (err != nil || info.Size() > 0 && !info.ModTime().Before(dumped))
	})
	if i < 0 {
		return nil
	}
	return fmt.Errorf("%s may have writes that %s lacks, and the store imports only the dump. No data was changed.\n"+
		"  To keep the data: start Redis on this directory again, stop its clients, wait a second, run \"redis-cli save\", "+
		"and then start the store.\n  If you have done that, or the data is not needed: move the append-only files out of %s",
		files[i], s.Redis.Dump, s.Data)
}

// readDumpTime returns the second in which a dump was begun, or the zero time. The time of the file would be
// that of its end, or of a copy.
func readDumpTime(path string) time.Time {
	file, err := os.Open(path)
	if err != nil {
		return time.Time{}
	}
	defer file.Close()
	header, _ := io.ReadAll(io.LimitReader(file, 256))
	_, value, _ := bytes.Cut(header, []byte("\xfa\x05ctime\xc2")) // an auxiliary field with an integer of 32 bits
	if len(value) < 4 {
		return time.Time{}
	}
	return time.Unix(int64(binary.LittleEndian.Uint32(value)), 0)
}
