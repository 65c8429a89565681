package volume

import (
	"context"
	"maps"
	"slices"
	"strconv"
	"strings"

	"go.uber.org/zap"

	"github.com/distributedstorage/ds/internal/datatools/dump"
	"github.com/distributedstorage/ds/internal/frontend/resp"
	"github.com/distributedstorage/ds/internal/ops/config"
)

// This file has what clients and jobs do while the store runs.

// promises is what the volume must keep.
type promises struct {
	lostAt   int    // the first write after the latest flush or loss of this run
	precious string // the last dump from before that
}

func (m *model) serve() {
	m.takesWrites = m.value != 0 || !m.draw(2, "no client connects")
	for n := m.random.IntN(maxActions + 1); n > 0 && m.crashed == nil && m.takesWrites; n-- {
		m.planCrash(40)
		m.pick(m.write, m.tick, m.tick, m.save, m.rewrite, m.runBackupJob, m.copyDumpIn)
	}
	if m.crashed == nil {
		m.planCrash(50)
		m.pick(m.crash, m.crash, m.stop, m.stop, m.shutDownWithSave)
	}
	m.endProcess()
	m.checkRedisRefusesStaleFiles()
	m.checkPrecious(m.disk)
	m.promises = promises{}
}

// tick lets the Keeper follow the save rules. The last dump from before a loss must outlive its successors.
func (m *model) tick() {
	advanceClock(1e6)
	m.note("tick")
	lostAt := m.lostAt
	m.keeper.tick(context.Background())
	if m.crashed != nil {
		return
	}
	m.isUnobserved = false
	contents := m.disk.read(dumpPath)
	if value := decodeDump(contents); value > 0 && value < m.lostAt {
		m.precious = contents
		if lostAt != m.lostAt { // the Keeper may not have seen this loss yet
			m.keeper.observeVolume()
		}
	}
	if m.crashed != nil {
		m.precious = ""
	}
	m.checkPrecious(m.disk.cloneSynced())
}

func (m *model) checkPrecious(d *disk) {
	if m.precious == "" {
		return
	}
	isKept := slices.Contains(slices.Collect(maps.Values(d.readFiles())), m.precious)
	m.expect(isKept, "the dump of %d, from before a loss, is gone", decodeDump(m.precious))
}

func (m *model) writeClientDump(dir string) (int64, error) {
	return int64(min(m.value, 1)), m.writeDump(dir + "/dump.rdb")
}

func (m *model) save() {
	m.note("SAVE")
	value := m.value
	if m.disk.isFull { // it overwrites any dump
		m.promises = promises{}
	}
	if m.keeper.RunSave(context.Background(), m.writeClientDump) != nil || m.crashed != nil {
		return
	}
	contents := m.disk.cloneSynced().read(dumpPath)
	m.expect(decodeDump(contents) == value, "SAVE has succeeded, but the dump lacks %d", value)
	m.expect(value == m.value || !m.keeper.isDumpComplete(), "the write of %d during SAVE counts as saved", m.value)
	m.checkPrecious(m.disk.cloneSynced())
	m.backups = append(m.backups, backup{value, map[string]string{dumpPath: contents}})
	if m.settings.Redis.AppendOnly {
		copied := m.copyLog(len(m.disk.list(logDir)) > 0)
		m.expect(copied.value == value, "after SAVE, the append-only file restores %d, not %d", copied.value, value)
	}
}

// copyLog is a job that backs up the append-only file, in one of its layouts.
func (m *model) copyLog(mayCopyDir bool) backup {
	files, copiesDir := m.disk.cloneSynced().readFiles(), mayCopyDir && m.draw(2, "the job copies the directory")
	maps.DeleteFunc(files, func(name, _ string) bool {
		return copiesDir && !strings.HasPrefix(name, logDir) || !copiesDir && name != logPath
	})
	copied := backup{m.restoreOnNewVolume(files), files}
	m.backups = append(m.backups, copied)
	return copied
}

// runBackupJob is dsctl backup, which writes the volume's dump or another file, and then sets backup-time.
func (m *model) runBackupJob() {
	contents := encodeDump(m.value)
	if m.draw(2, "a job writes a backup elsewhere") {
		m.backups = append(m.backups, backup{m.value, map[string]string{dumpPath: contents}})
	} else {
		m.note("a job writes the dump")
		m.disk.writeDurably(dumpPath, contents)
		m.isUnobserved, m.promises = true, promises{}
	}
	storeValue(m.disk, dataDir, m.value)
}

// copyDumpIn puts a file in place while the store runs, and does not sync it. If the store crashes before it has
// recorded the file, nothing shows when that arrived.
func (m *model) copyDumpIn() {
	m.planCrash(5)
	if m.value == 0 || m.settings.UseData == config.UseRedis { // after such a crash, the next start would import it
		m.stepsLeft, m.crashAtMove = 0, 0
	}
	m.note("a dump is copied in")
	m.disk.write(dumpPath, m.backups[0].files[dumpPath])
	m.promises = promises{}
	m.keeper.observeVolume()
	m.isUnobserved = false
	m.mayRefuse = m.crashed != nil && !m.isRecorded(m.backups[0].files[dumpPath])
}

// isRecorded reports whether the crash has left a durable record that names a dump.
func (m *model) isRecorded(contents string) bool {
	r := locateFiles(m.crashed.cloneSynced(), &m.settings).readRecord()
	return r != nil && r.Dump == sumText(contents) && r.Modified == m.disk.readAttributes(dumpPath).modified
}

// rewrite is BGREWRITEAOF or CONFIG SET appendonly yes, a wait for the result, and a copy of the files.
func (m *model) rewrite() {
	if m.draw(2, "CONFIG SET appendonly yes") {
		m.settings.AppendOnly = true
		m.settings.AppendOnlyRequests++
	} else {
		m.note("BGREWRITEAOF")
		m.keeper.RequestRewrite()
	}
	value, failures := m.value, m.failedDumps
	for m.crashed == nil && m.keeper.DescribeLog().Rewriting {
		m.tick()
	}
	if m.crashed != nil {
		return
	}
	if m.keeper.DescribeLog().Failed {
		m.expect(m.failedDumps > failures, "the rewrite has failed without a reason")
		m.expect(len(m.disk.list(logDir)) == 0, "the rewrite has failed, but a job can copy an earlier one")
		return
	}
	restored := m.copyLog(true).value
	m.expect(restored >= value, "the rewrite has succeeded, but its copy restores %d, not %d", restored, value)
	if m.draw(4, "the disk is short of space") {
		m.planCrash(20)
		m.disk.isFull = true
		m.tick()
		m.disk.isFull = false
	}
}

// restoreOnNewVolume returns -1 if nothing is imported.
func (m *model) restoreOnNewVolume(files map[string]string) int {
	d := newDisk()
	unpack(d, files)
	store := simulatedImporter{d, func() bool { return true }}
	_, err := locateFiles(d, &m.settings).prepare(context.Background(), &m.settings, store, zap.NewNop())
	value, notImported := strconv.Atoi(d.read(recordsPath))
	if err != nil || notImported != nil {
		return -1
	}
	return value
}

func (m *model) stop() {
	m.note("stop")
	m.finish(nil)
}

func (m *model) finish(cause error) {
	m.takesWrites = false
	m.keeper.RequestStop(cause)
	m.keeper.Finish()
	m.keeper.Close()
	m.isUnobserved = m.isUnobserved && m.crashed != nil
}

func (m *model) shutDownWithSave() {
	m.note("SHUTDOWN SAVE")
	m.takesWrites = false
	err := m.keeper.RunFinalSave(context.Background(), m.writeClientDump)
	if m.crashed != nil {
		return
	}
	if err != nil { // the store keeps serving
		m.write()
		m.crash()
		return
	}
	durable := m.disk.cloneSynced()
	m.expect(decodeDump(durable.read(dumpPath)) == m.value, "after SHUTDOWN SAVE, the dump lacks %d", m.value)
	if m.settings.AppendOnly {
		files := locateFiles(durable, &m.settings).examineLog()
		m.expect(!files.hasMarker && decodeDump(durable.read(files.path)) == m.value,
			"SHUTDOWN SAVE has succeeded, but Redis does not load %d", m.value)
	}
	m.finish(resp.Shutdown{Save: true})
}

// checkRedisRefusesStaleFiles checks the files of Redis 6 and of Redis 7.
func (m *model) checkRedisRefusesStaleFiles() {
	for _, file := range []string{logPath, locateFiles(m.disk, &m.settings).examineLog().path} {
		contents := m.disk.read(file)
		isAbsent := m.disk.identify(file) == 0
		isSafe := strings.HasSuffix(contents, dump.Marker) || decodeDump(contents) == m.value
		m.expect(isSafe || isAbsent && !m.settings.Redis.AppendOnly,
			"Redis starts on %q with %d, but the store has %d", file, decodeDump(contents), m.value)
	}
}
