package volume

import (
	"context"
	"errors"
	"io/fs"
	"path/filepath"
	"time"

	"go.uber.org/zap"
)

// nextDumpFactor is the free space that a dump needs while it is written, in units of its size.
const nextDumpFactor = 3

// locateOriginal returns where a file of Redis is kept. The same contents take no space twice.
func (v layout) locateOriginal(path string, sum checksum) string {
	return filepath.Join(v.kept, "redis-"+string(sum), filepath.Base(path))
}

// keepOriginalDump keeps a dump that the start has found. It stays in place too, until the next one.
func (k *Keeper) keepOriginalDump() error {
	isNew := k.record.Imported || k.start.dumpOrigin != known
	if !isNew || k.record.Dump == "" || k.externalDump {
		return nil
	}
	to := k.locateOriginal(k.dump, k.record.Dump)
	isKept := k.record.Dump != unreadable && k.sumFiles(to) == k.record.Dump
	if isKept { // perhaps by a start that was killed before its sync
		k.syncForeignFile(to)
	} else if err := k.copyOrLinkDump(to); err != nil {
		return err
	}
	k.record.Own = true
	k.log.Info("the dump that the start has found is kept", zap.String("file", to))
	return nil
}

// copyOrLinkDump prefers a copy, because cp and redis-cli --rdb overwrite a file in place. It makes a link if the
// copy would take the space that the next dump needs.
func (k *Keeper) copyOrLinkDump(to string) error {
	hasRoom := k.hasRoomFor((1 + nextDumpFactor) * k.record.Bytes)
	if hasRoom && k.makeDir(filepath.Dir(to)) == nil && k.copyFile(k.dump, to) == nil {
		return nil
	}
	return k.keepFile(k.dump, to)
}

// keepPrevious keeps the dump in place if its successor, which has that many keys, is no substitute for it.
func (k *Keeper) keepPrevious(ctx context.Context, keys int64) error {
	r := &k.record
	if r.Dump == "" {
		return nil
	}
	if r.Keys == 0 {
		var damage error
		r.Keys, damage = k.countKeys(ctx, k.dump)
		if ctx.Err() != nil {
			r.Keys = 0
			return context.Cause(ctx)
		} else if damage != nil {
			k.log.Error("the previous dump is corrupt or unreadable", zap.String("file", k.dump), zap.Error(damage))
		}
	}
	now := time.Now().UnixMilli()
	if err := k.followDecline(keys, now); err != nil {
		return err
	}
	if r.isWorthKeeping(keys) {
		return k.keepLossDump(k.dump, lossDump{now, r.Keys})
	}
	if r.Own || k.externalDump { // the operator manages a mounted or linked dump
		return nil
	}
	to := filepath.Join(k.kept, "overwritten.rdb")
	k.log.Warn("another program has written the dump while the store ran; it is not imported, but kept", zap.String("file", to))
	err := k.keepFile(k.dump, to)
	if errors.Is(err, fs.ErrPermission) { // a job that runs as root has written it
		return k.renameDurably(k.dump, to)
	}
	return err
}

// isWorthKeeping reports whether the dump is from before a loss, given the keys of its successor.
func (r *record) isWorthKeeping(keys int64) bool { return r.Keys > 2*keys || r.Precious && r.Keys > 0 }
