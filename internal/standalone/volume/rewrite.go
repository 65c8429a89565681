package volume

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"go.uber.org/zap"

	"github.com/distributedstorage/ds/internal/datatools/dump"
	"github.com/distributedstorage/ds/internal/frontend/resp"
	"github.com/distributedstorage/ds/internal/ops/redisconf"
	"github.com/distributedstorage/ds/internal/router/children"
)

// copyPeriod is how long after a rewrite a backup job is expected to copy it.
const copyPeriod = time.Hour

// rewrites is the state of BGREWRITEAOF.
type rewrites struct {
	requested, served int64 // as counted by countRequestsLocked
	status            resp.KeptLog
}

// RequestRewrite makes the next tick write the append-only file.
func (k *Keeper) RequestRewrite() {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.mu.rewrites.requested++
}

func (k *Keeper) countRequestsLocked() int64 {
	return k.mu.rewrites.requested + k.env.readSettings().AppendOnlyRequests
}

// DescribeLog returns the fields of INFO. A rewrite is in progress until the file has all writes from before the
// latest request.
func (k *Keeper) DescribeLog() resp.KeptLog {
	k.mu.Lock()
	defer k.mu.Unlock()
	status := k.mu.rewrites.status
	status.Enabled = k.env.readSettings().ReportsAppendOnly()
	status.Rewriting = k.countRequestsLocked() > k.mu.rewrites.served
	return status
}

// serveRewrites runs one rewrite for all requests so far, if there are any, or else an automatic one that is due.
func (k *Keeper) serveRewrites(ctx context.Context) {
	k.mu.Lock()
	requests := k.countRequestsLocked()
	isRequested, isSaving := requests > k.mu.rewrites.served, k.mu.saving
	k.mu.Unlock()
	began, writes := time.Now(), k.env.countChanges().Writes
	if isSaving || !isRequested && !k.isAutomaticRewriteDue(began, writes) {
		return
	}
	err := k.rewriteLog(ctx, isRequested)
	switch {
	case errors.Is(err, children.ErrGaveWay):
		return
	case err != nil:
		k.log.Error("the rewrite of the append-only file has failed", zap.String("file", k.logFile), zap.Error(err))
		k.rewritten = time.Time{}
		k.expireLogDir() // Redis' procedure waits for the end of a rewrite, but does not read its status
	default:
		k.log.Info("the append-only file was rewritten", zap.String("file", k.logFile))
		k.logged = writes
	}
	k.logSchedule.recordAttempt(began, time.Now(), err)
	k.logSchedule.recordDump(time.Now()) // also after a failure, which would otherwise be logged every few seconds
	k.mu.Lock()
	defer k.mu.Unlock()
	status := &k.mu.rewrites.status
	k.mu.rewrites.served, status.Failed, status.LastSeconds = requests, err != nil, int64(time.Since(began).Seconds())
	status.Rewrites++
	if err != nil {
		status.Failures++
	}
}

// isAutomaticRewriteDue applies Redis' default save rules to an append-only file that has no dumps to follow.
func (k *Keeper) isAutomaticRewriteDue(now time.Time, writes int64) bool {
	settings := k.env.readSettings()
	if !k.hasMarker || !settings.AppendOnly || len(settings.SaveRules) > 0 || k.env.isLoading() {
		return false
	}
	k.logSchedule.applyRules(now, redisconf.DefaultSaveRules(), writes-k.logged)
	return k.logSchedule.mayStart(now)
}

// rewriteLog makes the append-only file a dump, followed by the marker.
func (k *Keeper) rewriteLog(ctx context.Context, isRequested bool) error {
	if !k.hasMarker {
		if err := k.placeMarker(k.examineLog()); err != nil {
			return err
		}
	}
	defer k.fs.RemoveAll(k.scratch)
	path, _, err := k.writeScratchDump(ctx, false)
	if err != nil {
		return err
	}
	if err := k.appendMarker(path); err != nil {
		return err
	}
	if err := k.installRewrite(path); err != nil || !isRequested {
		return err
	}
	k.rewritten = time.Now()
	if k.exists(k.logDir) {
		return nil
	}
	return k.linkLogDir()
}

// installRewrite makes a file of the scratch directory the append-only file, in each layout that the store has written.
func (k *Keeper) installRewrite(path string) error {
	base := filepath.Join(k.logDir, k.nameBaseFile())
	if k.exists(base) && k.examineLog().sum == k.record.Log {
		return k.replaceRewrite(path, base)
	}
	return k.installLog(path)
}

// replaceRewrite leaves the directory in place, because a job may be copying it.
func (k *Keeper) replaceRewrite(path, base string) error {
	second := filepath.Join(k.scratch, "next-base")
	if err := k.keepFile(path, second); err != nil {
		return err
	}
	k.inheritMode(second, k.fs.readAttributes(base))
	if err := k.installFile(path, k.logFile, &k.record.NextLog); err != nil {
		return err
	}
	if err := k.renameDurably(second, base); err != nil { // the record can't name two files for long
		return errors.Join(err, k.placeMarker(k.examineLog()))
	}
	k.recordLog(k.record.NextLog)
	return nil
}

func (v layout) nameBaseFile() string { return filepath.Base(v.logFile) + ".1.base.rdb" }

// linkLogDir gives the append-only file the layout of Redis 7 too, because backup jobs copy either.
func (k *Keeper) linkLogDir() error {
	dir, name := filepath.Join(k.scratch, "next-dir"), filepath.Base(k.logFile)
	base := k.nameBaseFile()
	if err := k.keepFile(k.logFile, filepath.Join(dir, base)); err != nil {
		return err
	}
	if strings.ContainsAny(base, ` "'`) {
		base = strconv.Quote(base)
	}
	manifest := filepath.Join(dir, name+".manifest")
	if err := k.replaceFile(manifest, strings.NewReader(fmt.Sprintf("file %s seq 1 type b\n", base)), 0); err != nil {
		return err
	}
	log := k.fs.readAttributes(k.logFile)
	searchable := log.mode | log.mode&0o444>>2
	k.inheritMode(manifest, log)
	_ = k.fs.setMode(dir, searchable)
	k.mayHaveLogDir = true
	return k.renameDurably(dir, k.logDir)
}

// expireLogDir deletes the store's directory of Redis 7 unless a job has just asked for a rewrite. Any other job then
// fails, and does not copy old keys. The single file must stay, because Redis would start empty without its marker.
func (k *Keeper) expireLogDir() {
	if !k.mayHaveLogDir || k.isRewriteRecent() {
		return
	}
	k.mayHaveLogDir = false
	if !k.hasMarker || !k.exists(filepath.Join(k.logDir, k.nameBaseFile())) {
		return
	}
	if found := k.examineLog(); k.isOwnLog(found.sum) {
		k.mayHaveLogDir = k.moveLogDir(found) != nil // the next tick tries again
	}
}

func (v layout) appendMarker(path string) error {
	file, err := v.fs.OpenReadWrite(path, vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	defer file.Close()
	if _, err := file.WriteAt([]byte(dump.Marker), v.fs.readAttributes(path).bytes); err != nil {
		return err
	}
	return file.Sync()
}

// hasRewrite reports whether the append-only file is a dump, followed by the marker.
func (k *Keeper) hasRewrite() bool {
	return k.hasMarker && k.record.Log != markerSum && k.endsWithMarker(k.logFile)
}

func (k *Keeper) isRewriteRecent() bool { return time.Since(k.rewritten) < copyPeriod }

// countClientReserveBytes returns the free space that the append-only file leaves to writes. A rewrite ends only with
// more: see router.guardClients.
func (k *Keeper) countClientReserveBytes() int64 { return k.env.countBytes() / 2 }

// releaseRewriteIfShort frees the space of a rewrite before a write is refused or a cache evicts, and later also for
// the dump. Many jobs ask for a rewrite only to tidy up, and never read it.
func (k *Keeper) releaseRewriteIfShort() {
	if !k.hasRewrite() {
		return
	}
	k.mu.Lock()
	dumpLacksRoom := errors.Is(k.mu.failure, children.ErrNoRoom)
	k.mu.Unlock()
	clientsLackRoom := !k.hasRoomFor(k.countClientReserveBytes())
	if clientsLackRoom || dumpLacksRoom && !k.isRewriteRecent() {
		k.releaseRewrite()
	}
}

// releaseRewriteForStop frees the space of a rewrite if the files of a stop may need it.
func (k *Keeper) releaseRewriteForStop() {
	const stopFactor = 3 // the sorted records, the dump and its copy
	if k.hasRewrite() && !k.hasRoomFor(stopFactor*k.record.LogBytes) {
		k.releaseRewrite()
	}
}

// releaseRewrite leaves only the marker. A recent rewrite then counts as failed, because its job may not have a copy.
func (k *Keeper) releaseRewrite() {
	k.mu.Lock()
	if status := &k.mu.rewrites.status; k.isRewriteRecent() && !status.Failed {
		status.Failed = true
		status.Failures++
	}
	k.mu.Unlock()
	if k.placeMarker(k.examineLog()) == nil { // otherwise the dump or the server reports the lack of space
		k.log.Warn("the disk is short of space, so the keys in the append-only file were deleted; the store keeps them",
			zap.String("file", k.logFile))
	}
}
