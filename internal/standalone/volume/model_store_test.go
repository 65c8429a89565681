package volume

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"path"
	"strconv"
	"strings"
	"time"

	"go.uber.org/zap"

	"github.com/distributedstorage/ds/internal/datatools/dump"
	"github.com/distributedstorage/ds/internal/frontend/respserver"
	"github.com/distributedstorage/ds/internal/kv/rdb"
	"github.com/distributedstorage/ds/internal/ops/config"
	"github.com/distributedstorage/ds/internal/router/children"
)

// This file simulates the store's process.

type process struct {
	keeper      *Keeper
	changes     respserver.Changes
	lossTime    int64
	takesWrites bool
	failedDumps int
	stepsLeft   int   // until the crash; 0 = there is none
	crashAtMove int   // or the value of disk.moves after which it crashes
	crashed     *disk // what the crash has left; nil before it
}

// encodeDump returns a dump whose only key has the value, unless that is 0.
func encodeDump(value int) string {
	var file strings.Builder
	w := rdb.NewWriter(&file, nil, 9, time.Now().Unix())
	if value != 0 {
		text := fmt.Sprintf("<%d>", value)
		source := dump.RDBSource{Reader: bufio.NewReaderSize(strings.NewReader(text), 16)}
		must(w.Write(&rdb.Record{Key: []byte("k"), Size: int64(len(text)), Value: source}))
	}
	must(w.Close())
	return file.String()
}

// decodeDump returns -1 for a file that is no dump.
func decodeDump(contents string) (value int) {
	contents = strings.TrimSuffix(contents, dump.Marker)
	if contents == "" || rdb.UpdateChecksum(0, []byte(contents)) != 0 {
		return -1
	}
	if _, text, found := strings.Cut(contents, "\x01k"); found {
		_, _ = fmt.Sscanf(text[1:], "<%d>", &value)
	}
	return value
}

// step lets a client write, or the process crash.
func (m *model) step() (runs bool) {
	advanceClock(1)
	if m.crashed != nil {
		return false
	}
	if m.takesWrites && m.random.IntN(16) == 0 {
		m.pick(m.write, m.write, m.write, m.write, m.loseKeys)
	}
	m.stepsLeft--
	if m.stepsLeft == 0 || m.crashAtMove != 0 && m.crashAtMove == m.disk.moves {
		m.crash()
	}
	return m.crashed == nil
}

func (m *model) crash() {
	m.crashed = m.disk
	if !m.draw(3, "kill") {
		m.note("power loss")
		m.crashed = m.disk.losePower(m.random)
	}
}

// planCrash sometimes makes one of the next steps crash. It favors those that follow a rename, where the order of
// syncs matters.
func (m *model) planCrash(steps int) {
	const stepsPerMove = 5
	m.stepsLeft, m.crashAtMove = 0, 0
	switch m.random.IntN(6) {
	case 0:
		m.stepsLeft = 1 + m.random.IntN(steps)
	case 1, 2:
		m.crashAtMove = m.disk.moves + 1 + m.random.IntN(steps/stepsPerMove)
	}
}

func (m *model) endProcess() {
	if m.crashed != nil {
		m.disk = m.crashed
	}
	m.process = process{lossTime: m.lossTime}
	advanceClock(1000 * m.random.IntN(1500))
}

func (m *model) write() {
	m.writes++
	m.value = m.writes
	m.changes.Writes++
	m.note("write %d", m.value)
	storeValue(m.disk, dataDir, m.value)
}

// storeValue durably writes the files of both nodes.
func storeValue(d *disk, dir string, value int) {
	for _, file := range []string{recordsPath, journalPath} {
		d.writeDurably(path.Join(dir, strings.TrimPrefix(file, dataDir)), strconv.Itoa(value))
	}
}

// loseKeys is a flush or a loss, and then a write, so that the number of keys does not show it.
func (m *model) loseKeys() {
	if m.draw(2, "a server loses keys") {
		m.lossTime++
	} else {
		m.note("FLUSHALL")
		m.changes.Flushes++
	}
	m.write()
	m.promises = promises{lostAt: m.value} // only the last such dump must stay
}

// simulatedImporter implements Importer.
type simulatedImporter struct {
	*disk
	step func() bool
}

func (s simulatedImporter) CountKeys() (int64, bool) { return 0, s.read(recordsPath) == "0" }

func (s simulatedImporter) Load(_ context.Context, from Source, dir string) error {
	if from.AppendOnly != nil {
		from.Name = from.AppendOnly[0]
	}
	value := decodeDump(s.read(from.Name))
	if value < 0 || !s.step() {
		return errors.New("the import has failed")
	}
	storeValue(s.disk, dir, value)
	return nil
}

// start reports whether the store serves. It follows the advice of a refusal, and repeats a start that crashes.
func (m *model) start() bool {
	found := m.readRedisFiles()
	for {
		m.note("start with --use-data %s", m.settings.UseData)
		if !m.isUnsynced {
			m.planCrash(30)
		}
		m.tryStart()
		if m.crashed == nil && m.keeper != nil {
			m.endRestore(found)
			return true
		}
		hasCrashed := m.crashed != nil
		m.endProcess()
		if hasCrashed && m.restore == nil && !m.mayRefuse {
			return false
		}
	}
}

func (m *model) tryStart() {
	v := locateFiles(processFS{m.disk, m.step, m.skipsSync}, &m.settings)
	state, err := v.prepare(context.Background(), &m.settings, simulatedImporter{m.disk, m.step}, zap.NewNop())
	if !m.step() {
		return
	}
	if err != nil {
		m.resolveConflict(err)
		return
	}
	m.openNodes(state.hasStore)
	m.keeper = NewKeeper(&m.settings, zap.NewNop())
	m.keeper.Adopt(state, nil)
	m.keeper.takeOverFiles(&environment{
		countChanges: func() respserver.Changes { return m.changes },
		countKeys:    func() int64 { return int64(min(m.value, 1)) },
		countBytes:   func() int64 { return 0 },
		findLossTime: func() int64 { return m.lossTime },
		isLoading:    func() bool { return false },
		readSettings: func() *config.Router { return &m.settings.Router },
		writeDump:    m.writeAutomaticDump,
		sharesDump:   true,
	})
}

func (m *model) openNodes(exist bool) {
	if !exist {
		storeValue(m.disk, dataDir, 0)
		m.disk.sync(dataDir)
	}
	records, journal := m.disk.read(recordsPath), m.disk.read(journalPath)
	m.expect(records != "" && records == journal, "the server has the data %q, and the router %q", records, journal)
	served, _ := strconv.Atoi(records)
	m.checkServed(served)
	m.disk.writeDurably(journalPath, journal)
	m.disk.writeDurably(fmt.Sprint(dataDir, "/router/OPTIONS-", time.Now().UnixNano()), "options")
}

func (m *model) writeAutomaticDump(_ context.Context, file string, final bool) (keys int64, err error) {
	if !final && m.draw(8, "the dump gives way") {
		return 0, children.ErrGaveWay
	}
	keys = int64(min(m.value, 1))
	return keys, m.writeDump(file)
}

// writeDump is the child process. Clients may write after its snapshot.
func (m *model) writeDump(file string) error {
	contents := encodeDump(m.value)
	m.note("dump of %d", m.value)
	if !m.step() {
		return errKilled
	}
	if m.draw(12, "the dump fails") {
		m.failedDumps++
		return children.ErrNoRoom
	}
	m.disk.writeDurably(file, contents)
	m.step()
	return nil
}
