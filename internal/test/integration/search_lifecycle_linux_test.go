package integration

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/distributedstorage/ds/internal/test/require"
)

// checkNoIndexer needs a store that has never had an index. The probes of client libraries must not start an indexer.
func checkNoIndexer(s *searchStore) {
	s.writeLine("HSET unindexed n 1")
	s.expectReply("[]", "FT._LIST")
	s.expectError("Unknown index name", "FT.INFO", "absent")
	s.expectError("absent: no such index", "FT.SEARCH", "absent", "*")
	s.expectError("Unknown index name", "FT.DROPINDEX", "absent")
	for _, p := range s.routers {
		if pids := findIndexers(p); len(pids) > 0 {
			s.Errorf("%s has the indexers %v, but the store has no index", p.Name, pids)
		}
	}
}

// checkDefinitions follows two indexes through a crash of all processes and a flush.
func checkDefinitions(s *searchStore) {
	s.writeSampleIndexes()
	for _, p := range s.listPrograms() {
		p.Kill()
	}
	s.startProcesses()
	s.expectSampleIndexes()

	s.writeLine("FLUSHALL")
	s.expectReply("[]", "FT._LIST")
	s.writeLine("HSET HASH:1 n 1")
	s.expectError("HASH: no such index", "FT.SEARCH", "HASH", "*")
	s.write(hashKind.defineIndex("HASH", "HASH:", "n NUMERIC"))
	s.expectResult("1 HASH:1", "HASH", "*", "NOCONTENT")
	s.expectReply("1", "DBSIZE")
	s.writeLine("FLUSHALL")
}

// writeSampleIndexes creates an index with a small and a paged document for each kind. The last command is FT.CREATE.
func (s *searchStore) writeSampleIndexes() {
	for _, kind := range documentKinds {
		name := string(kind)
		s.write(kind.setFields(name+":small", documentFields{"n": 1}))
		s.write(kind.setFields(name+":paged", documentFields{"n": 2}.withPadding()))
		s.write(kind.defineIndex(name, name+":", "n NUMERIC"))
	}
}

func (s *searchStore) expectSampleIndexes() {
	s.Helper()
	s.expectReply("[HASH JSON]", "FT._LIST")
	for _, kind := range documentKinds {
		want := fmt.Sprintf("2 %s:small n=1 %[1]s:paged n=2", kind)
		s.expectResult(want, string(kind), "@n:[1 2]", "SORTBY n RETURN 1 n")
	}
}

// checkRestores restores a backup and the archive into a store that has never had an index.
func checkRestores(s *searchStore, primary *site) {
	s.writeSampleIndexes()
	primary.setArchived("indexed")
	backup := filepath.Join(s.TempDir(), "backup.rdb")
	runDsctl(s.T, binaries, "--addr", primary.address, "backup", backup)
	for _, source := range []string{backup, primary.process.Flag("--archive")} {
		target := startSearchStore(s.T, searchLayout{})
		runDsctl(s.T, binaries, "--addr", target.addresses[0], "restore", source)
		target.expectSampleIndexes()
		target.routers[0].Kill()
	}
	s.writeLine("FLUSHALL")
}

// checkStandby searches a standby while the primary has transfers, and then switches over to it.
func checkStandby(s *searchStore, primary *site) {
	const pause = 5 * time.Millisecond //lint:duration paces the load
	s.writeSampleIndexes()
	primary.setArchived("before-the-standby")
	second := startStandby(s.T, primary.process.Flag("--archive"), nil)
	standby := searchStoreOf(s.T, second.process)
	second.awaitKey("before-the-standby")
	standby.expectSampleIndexes()
	standby.expectError("READONLY", hashKind.defineIndex("refused", "refused:", "n NUMERIC")...)
	standby.expectError("READONLY", "FT.DROPINDEX", "HASH", "DD")

	s.writeLine("FT.DROPINDEX JSON")
	s.openBank(hashKind)
	s.writeLine("SET bank-is-open yes")
	second.awaitKey("bank-is-open")
	standby.expectError("JSON: no such index", "FT.SEARCH", "JSON", "*")
	stop := s.startBankTransfers(hashKind, pause)
	standby.watchBank(sized(3, 30))
	stop()

	primary.expect(0, "refuses writes", "standby demote")
	second.change("standby promote")
	require.Equal(s.T, fmt.Sprint(standby.ask(bankSearch...)), fmt.Sprint(s.ask(bankSearch...)))
	require.Eventually(s.T, "a write to the new primary", func() bool { return second.set("promoted") == nil })
	standby.writeLine("HSET HASH:new n 3")
	standby.expectResult("1 HASH:new", "HASH", "@n:[3 3]", "NOCONTENT")
}

// savedDocumentBytes is the size of a document of checkSavedRows. Its row is a small fraction of that.
const savedDocumentBytes = 8000

// checkSavedRows restarts one container with a current, an old, an absent and a damaged file of rows. The bytes that
// the new indexer reads show whether it has read the documents.
func checkSavedRows(s *searchStore) {
	documents, padding := sized(300, 3000), strings.Repeat("p", savedDocumentBytes)
	file := filepath.Join(s.routers[0].Dir, "router", "search-rows")
	var commands [][]any
	for n := range documents {
		commands = append(commands, []any{"HSET", fmt.Sprint("saved:", n), "state", "old", "padding", padding})
	}
	s.write(commands...)
	s.write(hashKind.defineIndex("saved", "saved:", "state TAG"))
	// expectAfterRestart returns the share of the documents' bytes that the indexer has read.
	expectAfterRestart := func(rows []byte, changed string) float64 {
		s.Helper()
		s.restartWithFile(file, rows)
		s.expectResult(changed, "saved", "@state:{new}", "NOCONTENT")
		s.expectIndexEqualsKeys("saved")
		read := s.readProcessCounter(s.awaitIndexer(s.routers[0]), "io", "rchar:")
		return float64(read) / float64(documents*savedDocumentBytes)
	}

	saved := s.stopAndReadRows(file)
	withCurrent := expectAfterRestart(saved, "0")
	s.writeLines("HSET saved:0 state new", "DEL saved:1", "HSET saved:added state old")
	withOld := expectAfterRestart(saved, "1 saved:0")
	withNone := expectAfterRestart(nil, "1 saved:0")
	s.Logf("shares read: %.2f with a current file, %.2f with an old one, %.2f without", withCurrent, withOld, withNone)
	if withCurrent > 0.2 || withOld > 0.2 || withNone < 0.9 {
		s.Error("the indexer must read all documents without a file, and few with one")
	}
	for _, damaged := range listDamagedCopies(saved) {
		expectAfterRestart(damaged, "1 saved:0")
	}
	s.dropIndexAndDocuments("saved")
}

// stopAndReadRows returns the file that a stop leaves, with the index "saved". It tries again if a busy machine has
// kept the indexer from writing it in time.
func (s *searchStore) stopAndReadRows(file string) (rows []byte) {
	s.Helper()
	require.Eventually(s.T, "a stop that saves the rows", func() bool {
		s.restartWithFile(file, nil)
		s.search("saved", "*", "LIMIT 0 0")
		require.NoError(s.T, s.routers[0].Stop())
		rows, _ = os.ReadFile(file)
		return len(rows) > 0
	})
	return rows
}

// restartWithFile kills one container, and starts it with a file of that content, or without the file if it is nil.
func (s *searchStore) restartWithFile(file string, content []byte) {
	s.Helper()
	s.routers[0].Close()
	require.NoError(s.T, os.RemoveAll(file))
	if content != nil {
		require.NoError(s.T, os.WriteFile(file, content, 0o600))
	}
	s.startProcesses()
}

// listDamagedCopies returns what a power loss or a bad disk makes of a file that is never synced.
func listDamagedCopies(file []byte) [][]byte {
	middle := len(file) / 2
	flipped, zeroed := slices.Clone(file), slices.Clone(file)
	flipped[middle] ^= 1
	clear(zeroed[middle:])
	return [][]byte{file[:middle], flipped, zeroed}
}

// checkRewrites gives all documents new values ten times. The index must not keep the former ones.
func checkRewrites(s *searchStore) {
	s.write(hashKind.defineIndex("rewritten", "rewritten:", "n NUMERIC", "tag TAG", "text TEXT"))
	documents := sized(500, 5000)
	// rewrite returns the size of the index.
	rewrite := func(round int) int {
		var commands [][]any
		for n := range documents {
			serial := 1_000_000 + round*documents + n
			line := fmt.Sprintf("HSET rewritten:%d n %d tag t%[2]d text w%[2]d", n, serial)
			commands = append(commands, splitCommand(line))
		}
		s.write(commands...)
		require.Equal(s.T, findInfoField(s.ask("FT.INFO", "rewritten"), "num_docs"), fmt.Sprint(documents))
		return s.readIndexBytes("rewritten")
	}
	rewrite(0)
	first := rewrite(1) // it includes the room that a change needs
	last := 0
	for round := range 10 {
		last = rewrite(2 + round)
	}
	if first == 0 || last > first+first/4 {
		s.Errorf("ten rewrites have changed the size of the index from %d to %d bytes", first, last)
	}
	s.dropIndexAndDocuments("rewritten")
}

func (s *searchStore) readIndexBytes(index string) int {
	var mebibytes float64
	require.Success(s.T)(fmt.Sscan(findInfoField(s.ask("FT.INFO", index), "total_index_memory_sz_mb"), &mebibytes))
	return int(mebibytes * (1 << 20))
}

// searchMemory is the --search-memory of the store of checkMemoryLimit, in bytes.
const searchMemory = 64 << 20

// checkMemoryLimit fills an index to twice the limit. Only that index may fail.
func checkMemoryLimit(s *searchStore) {
	if raceEnabled {
		s.Skip("the race detector multiplies the indexer's memory")
	}
	// Each vector is indexed under many names, so that few writes fill the index. A dimension takes a byte of memory.
	const dimensions, names = 4096, 16
	const documents = 2 * searchMemory / (dimensions * names)
	var fields []string
	for n := range names {
		fields = append(fields, fmt.Sprintf("v AS v%d VECTOR FLAT 6 TYPE FLOAT32 DIM %d DISTANCE_METRIC L2", n, dimensions))
	}
	s.write(hashKind.defineIndex("large", "large:", fields...), hashKind.defineIndex("small", "small:", "n NUMERIC"))
	s.expectResult("0", "large", "*", "")
	indexer := s.awaitIndexer(s.routers[0])
	var commands [][]any
	for n := range documents {
		vector := slices.Repeat([]float32{float32(n)}, dimensions)
		commands = append(commands, hashKind.setFields(fmt.Sprint("large:", n), documentFields{"v": vector}))
	}
	s.write(commands...)
	s.expectError("search-memory", "FT.SEARCH", "large", "*", "LIMIT", 0, 0)
	s.writeLine("HSET large:more n 1")
	s.writeLine("HSET small:1 n 1")
	s.expectResult("1 small:1 n=1", "small", "*", "")
	require.Eventually(s.T, "a status that names the setting", func() bool {
		return strings.Contains(tryDsctl(s.Context(), s.addresses[0], "status"), "search-memory")
	})

	require.Equal(s.T, s.awaitIndexer(s.routers[0]), indexer)
	peak := s.readProcessCounter(indexer, "status", "VmHWM:") << 10
	fileBacked := s.readProcessCounter(indexer, "status", "RssFile:") << 10
	s.Logf("the indexer's peak is %d MiB, of which %d are backed by files", peak>>20, fileBacked>>20)
	if peak-fileBacked > searchMemory+searchMemory/2 { // the collector may lag on a busy machine
		s.Errorf("the indexer has had %d MiB", (peak-fileBacked)>>20)
	}
	s.writeLine("FT.DROPINDEX large")
	s.writeLine("FT.DROPINDEX small")
}

// checkFrozenIndexer writes 10 MB while the indexer is stopped by a signal. No write may wait for it.
func checkFrozenIndexer(s *searchStore) {
	documents := sized(1000, 10_000)
	s.write(hashKind.defineIndex("frozen", "frozen:", "n NUMERIC"))
	s.expectResult("0", "frozen", "*", "")
	indexer := s.awaitIndexer(s.awaitLeader())
	resume := func() { _ = syscall.Kill(indexer, syscall.SIGCONT) }
	require.NoError(s.T, syscall.Kill(indexer, syscall.SIGSTOP))
	defer resume()
	s.writeLine("HSET frozen:0 n 0")
	require.Equal(s.T, s.awaitIndexer(s.awaitLeader()), indexer) // the router replaces it only after a minute
	var commands [][]any
	for n := range documents {
		commands = append(commands, []any{"HSET", fmt.Sprint("frozen:", n), "n", n, "padding", strings.Repeat("p", 10_000)})
	}
	s.write(commands...)
	resume()
	s.expectResult(fmt.Sprint(documents), "frozen", "@n:[0 +inf]", "LIMIT 0 0")
	s.dropIndexAndDocuments("frozen")
}
