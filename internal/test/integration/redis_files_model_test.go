package integration

import (
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"syscall"
	"testing"

	"github.com/distributedstorage/ds/internal/test/require"
)

// volumeModel predicts the value of one key, which each write makes unique, in each part of a volume.
type volumeModel struct {
	*sharedVolume
	random     *rand.Rand
	appendOnly bool
	writes     int

	inStore, inDump, inLog string
	hasStore               bool
	logRefuses             bool // the store has written no final dump
	touched                bool // Redis or a restore has had the volume since the store
	diverged               bool // and has left data that the store must not ignore silently
	backups                []savedDump
	leftByStore            string // the bytes of the dump
}

type savedDump struct{ value, contents string }

// TestSharedVolumeHistories lets Redis and the store take turns on a volume. Each start must serve exactly
// the value that the model predicts, which is never older than with Redis alone, or refuse for a reason in
// the model.
func TestSharedVolumeHistories(t *testing.T) {
	t.Parallel()
	for seed := range require.Seeds(t, 2) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			m := &volumeModel{sharedVolume: newSharedVolume(t), random: rand.New(rand.NewPCG(uint64(seed), 0)), appendOnly: seed%2 == 1}
			if m.appendOnly {
				m.directives = []string{"--appendonly", "yes", "--appendfsync", "always"} // or a kill may cost Redis a write
			}
			steps := []func(){m.runStore, m.runStore, m.runStore, m.runRedis, m.runRedis, m.copyVolume, m.restoreDump}
			for range 10 {
				steps[m.random.IntN(len(steps))]()
			}
			m.runStore()
			m.runRedis()
		})
	}
}

func (m *volumeModel) draw(event string) bool {
	happens := m.random.IntN(2) == 0
	if happens {
		m.t.Log("  ", event)
	}
	return happens
}

func (m *volumeModel) readDump() string {
	contents, _ := os.ReadFile(m.dumpPath())
	return string(contents)
}

// valueForRedis is the value that Redis loads.
func (m *volumeModel) valueForRedis() string {
	if m.appendOnly {
		return m.inLog
	}
	return m.inDump
}

// work checks the value, writes and saves at random, and returns the last value.
func (m *volumeModel) work(value string) string {
	m.expectValue(value)
	for round := range 2 {
		if m.draw("write") {
			m.writes++
			value = fmt.Sprint(m.writes)
			m.send("SET k " + value)
		}
		if round == 0 && m.draw("save and back up") {
			m.send("SAVE")
			m.inDump = value
			m.backups = append(m.backups, savedDump{value, m.readDump()})
		}
	}
	return value
}

func (m *volumeModel) runRedis() {
	m.t.Log("Redis runs")
	serves := m.startRedis()
	m.expect(serves != m.logRefuses, "Redis refuses exactly if it would lack writes of the store")
	if !serves {
		return
	}
	before := m.valueForRedis()
	m.inLog = m.work(before)
	if m.draw("kill") {
		m.process.Kill()
	} else {
		m.stop()
		m.inDump = m.inLog
	}
	m.touched = true
	m.diverged = m.diverged || m.valueForRedis() != before
}

func (m *volumeModel) runStore() {
	m.t.Log("the store runs")
	if !m.hasStore {
		m.inStore = m.valueForRedis()
	}
	if !m.startStore() {
		m.resolveConflict()
	} else if m.hasStore && m.hasLogged("have replaced the store's data") {
		m.expect(m.inStore == "", "only an empty store is replaced without --use-data")
		m.inStore = m.valueForRedis()
	} else if m.hasStore && m.diverged {
		m.expect(m.hasLogged("not imported again"), "only a seed is ignored, and not silently")
	}
	m.inStore = m.work(m.inStore)
	m.hasStore, m.touched, m.diverged, m.logRefuses = true, false, false, m.appendOnly
	switch {
	case m.draw("stop"):
		m.stopStore()
	case m.draw("kill during a stop, then start and stop"):
		require.NoError(m.t, m.process.Signal(syscall.SIGTERM))
		moments := []string{"writing the final dump", "the dump was written", "have every write"}
		_, _ = m.process.WaitForLog(m.t.Context(), moments[m.random.IntN(len(moments))]) // it may exit instead
		m.process.Kill()
		m.expect(m.startStore(), "a start after an interrupted stop")
		m.expectValue(m.inStore)
		m.stopStore()
	default:
		m.process.Kill()
	}
	m.leftByStore = m.readDump()
}

func (m *volumeModel) stopStore() {
	m.stop()
	m.inDump, m.inLog, m.logRefuses = m.inStore, m.inStore, false
}

func (m *volumeModel) resolveConflict() {
	m.expect(m.hasStore && m.touched && m.hasLogged("--use-data"), "a refusal only after Redis or a restore")
	if m.draw("choose the store") {
		m.expect(m.startStore("--use-data", "store"), "a start")
		m.expect(len(m.listKept("redis-*/*")) > 0, "Redis' files are kept")
		return
	}
	stores := len(m.listKept("store-*/server-0"))
	m.expect(m.startStore("--use-data", "redis"), "a start")
	m.expect(len(m.listKept("store-*/server-0")) == stores+1, "the store is kept")
	m.inStore = m.valueForRedis()
}

// copyVolume gives all files new times and inodes.
func (m *volumeModel) copyVolume() {
	m.t.Log("the volume is copied")
	to := m.t.TempDir()
	require.NoError(m.t, exec.Command("cp", "-r", "--sparse=always", m.dir+"/.", to).Run())
	require.NoError(m.t, os.RemoveAll(m.dir))
	m.dir = to
}

// restoreDump puts a backup in place. An append-only Redis needs it as its append-only file too.
func (m *volumeModel) restoreDump() {
	if len(m.backups) == 0 {
		return
	}
	backup := m.backups[m.random.IntN(len(m.backups))]
	m.t.Logf("the dump with %q is restored", backup.value)
	m.putDump([]byte(backup.contents))
	if m.appendOnly {
		require.NoError(m.t, os.RemoveAll(m.dir+"/appendonlydir"))
		require.NoError(m.t, os.WriteFile(m.dir+"/appendonly.aof", []byte(backup.contents), 0o600))
	}
	m.inDump, m.inLog, m.logRefuses = backup.value, backup.value, false
	m.touched, m.diverged = true, backup.contents != m.leftByStore
}
