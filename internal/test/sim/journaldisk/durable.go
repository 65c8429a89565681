package journaldisk

import (
	"errors"
	"fmt"
	"runtime"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/distributedstorage/ds/internal/kv/placement"
	"github.com/distributedstorage/ds/internal/router/journal"
	"github.com/distributedstorage/ds/internal/test/sim/crashfs"
)

const (
	// dir is the directory of every durable volume. Each has a file system of its own.
	dir = "volume"
	// rotateBytes is the memtable size at which the journal is closed and reopened. It is far below the 256
	// KiB of Pebble's first memtable, so that Pebble never rotates its log by itself. It would do so at a
	// slightly different point in each run, since its skip lists are random. Pebble also does not survive a
	// disk error during a log rotation.
	rotateBytes = 64 << 10
)

// Durables creates and tracks the durable volumes of a world, and counts the rare events that they have
// gone through.
type Durables struct {
	Geometry placement.Geometry
	Cut      int // a power loss kept only some of the steps in flight
	Torn     int // a log ended in the middle of a step
	Reopened int // a failed journal was reopened
	Cached   int // and recovered steps that were only in the page cache
	Full     int // a reopen failed on a full disk
	Spent    int // the journal had failed so often that the process was replaced

	NextFailure uint32 // selects the next entry of failureModes
	open        map[*durable]bool
}

// New returns an empty volume with a real journal.
func (d *Durables) New() Volume {
	return &durable{all: d, fs: vfs.NewCrashableMem(), model: newModel()}
}

// Close closes all open journals.
func (d *Durables) Close() {
	for v := range d.open {
		v.closeJournal()
	}
}

// durable is a volume of the real journal, together with a model that mirrors it.
type durable struct {
	all     *Durables
	fs      *vfs.MemFS
	model   *model
	disk    *disk
	journal *journal.Journal // nil while no router runs on it
	inbox   *inbox
	written int // bytes since the journal was opened

	failed      bool
	full        bool   // the failure was a full disk
	inDoubt     []Step // in flight at the failure, and possibly on the disk
	inPageCache bool   // those steps are in the page cache, so a reopen must find them
}

// Open opens the journal, or reopens it after a failure.
func (v *durable) Open() (uint64, error) {
	open := v.open
	if v.failed {
		open = v.reopen
	}
	if err := open(); err != nil {
		return 0, err
	}
	epoch, err := v.journal.NextEpoch()
	if err != nil {
		return 0, err
	}
	want, _ := v.model.Open() // never fails
	assertEqual("the epoch", epoch, want)
	return epoch, nil
}

func (v *durable) open() (err error) {
	v.disk = newDisk(v.fs)
	return v.setJournal(v.openOn(v.disk))
}

func (v *durable) openOn(d *disk) (*journal.Journal, error) {
	return journal.Open(dir, journal.Options{Geometry: v.all.Geometry, FS: d, MemTable: 1})
}

// setJournal takes ownership of a journal that was just opened.
func (v *durable) setJournal(j *journal.Journal, err error) error {
	if err != nil {
		return err
	}
	v.journal, v.inbox, v.written = j, newInbox(), 0
	if v.all.open == nil {
		v.all.open = map[*durable]bool{}
	}
	v.all.open[v] = true
	return nil
}

// reopen reopens a failed journal. On a full disk it first checks that reopening fails, and then frees the
// space.
func (v *durable) reopen() error {
	old := v.journal
	if v.full {
		if _, err := old.Reopen(); err == nil {
			panic("rowdisk: a journal was opened again on a full disk")
		}
		v.all.Full++
	}
	v.disk.setFaults(faults{})
	j, err := old.Reopen()
	for ; errors.Is(err, journal.ErrDiskHung); j, err = old.Reopen() {
		runtime.Gosched() // Pebble's background work is about to return
	}
	if errors.Is(err, journal.ErrReopenLimit) {
		v.all.Spent++
		_ = old.Close() // returns the error with which it failed
		j, err = v.openOn(v.disk)
	}
	old.Dismantle()
	v.failed, v.full = false, false
	v.all.Reopened++
	return v.setJournal(j, err)
}

// Load compares the rows with the model's. It first updates the model with those steps, of the ones in
// flight at a journal failure, that reached the disk.
func (v *durable) Load(row func(key, value []byte) error) error {
	found := loadRows(v.journal)
	if n := v.reconcileModel(found, v.inDoubt); v.inPageCache && n < len(v.inDoubt) {
		panic(fmt.Sprintf("rowdisk: %d of %d steps are there that were written", n, len(v.inDoubt)))
	} else if v.inPageCache {
		v.all.Cached++
	}
	v.inDoubt, v.inPageCache = nil, false
	err := v.journal.Load(row)
	v.journal.Start(v.inbox.report)
	return err
}

// rotateLog closes and reopens the journal once rotateBytes are written, so that later steps go to a new
// log.
func (v *durable) rotateLog() {
	if v.written < rotateBytes {
		return
	}
	must(v.journal.Close())
	must(v.open())
	v.reconcileModel(loadRows(v.journal), nil)
	v.journal.Start(v.inbox.report)
}

// Stop enqueues the steps and closes the journal, which must write them first.
func (v *durable) Stop(steps []Step) {
	if v.failed {
		v.CutPower(nil, 0)
		return
	}
	for i := range steps {
		v.enqueue(&steps[i])
	}
	v.closeJournal()
	v.fs = crashfs.Synced(v.fs)
	v.compareWithModel(steps, v.inbox.drain())
}

// CutPower tears the newest log.
func (v *durable) CutPower(steps []Step, fourths int) {
	if v.journal == nil {
		return
	}
	steps = separateRecords(steps)
	if v.failed || len(steps) == 0 || fourths == 0 || sum(steps, memtableSize) > rotateBytes && fourths < 4 {
		left := crashfs.Synced(v.fs)
		v.closeJournal()
		v.fs, v.inDoubt, v.inPageCache = left, nil, false
		return
	}
	v.rotateLog()
	left := crashfs.Tear(v.fs, dir, fourths, func() { v.send(steps); v.inbox.await(steps) })
	v.closeJournal()
	v.fs = left
	n := v.reconcileModel(v.recoveredRows(), steps)
	if fourths < 4 {
		v.all.Torn++
	}
	if n > 0 && n < len(steps) {
		v.all.Cut++
	}
}

// recoveredRows returns the rows that a journal would recover from the disk.
func (v *durable) recoveredRows() map[string][]byte {
	j, err := v.openOn(newDisk(crashfs.Synced(v.fs)))
	if err != nil {
		panic(fmt.Sprintf("rowdisk: what the crash left can't be opened: %v", err))
	}
	defer func() { must(j.Close()) }()
	return loadRows(j)
}

// closeJournal closes the journal in any state.
func (v *durable) closeJournal() {
	if v.journal == nil {
		return
	}
	err := v.journal.Close()
	if v.journal.Err() != nil {
		v.journal.Dismantle()
	} else if err != nil {
		panic(fmt.Sprintf("rowdisk: the journal can't be closed: %v", err))
	}
	v.journal, v.failed, v.full = nil, false, false
	delete(v.all.open, v)
}

// Snapshot copies the disk as a power loss would leave it.
func (v *durable) Snapshot() Volume {
	return &durable{all: v.all, fs: crashfs.Synced(v.fs), model: v.model.clone()}
}

func (v *durable) Empty() Volume { return v.all.New() }

func (v *durable) Keys() []string                { return v.model.Keys() }
func (v *durable) Row(key string) ([]byte, bool) { return v.model.Row(key) }

// CorruptRow overwrites the row with a bit flipped. Flipping a bit in a Pebble file could damage several
// rows.
func (v *durable) CorruptRow(key string) {
	if v.journal == nil || v.failed {
		return
	}
	v.Commit([]Step{{Ops: []Op{v.model.corrupt(key)}, Reads: []Read{{Token: marker, Key: key}}}})
}
