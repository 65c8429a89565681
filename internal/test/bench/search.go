//go:build linux

package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/distributedstorage/ds/internal/test/bench/targets"
	clients "github.com/distributedstorage/ds/internal/test/load"
	"github.com/distributedstorage/ds/internal/test/testbed"
)

// The rows of the subcommand "search". Those of checkpointRows share one load of the documents.
var (
	checkpointRows = []string{"memory", "query", "scan", "failover", "restart"}
	searchRows     = slices.Concat(checkpointRows, []string{"knn", "knn-scan", "knn-cpu", "write"})
)

// searchTimeout ends only the wait for an index that never answers.
const searchTimeout = time.Hour

// searchFlags returns the flags of the subcommand "search".
func searchFlags(s *settings) *flag.FlagSet {
	s.reference = "store"
	f := flag.NewFlagSet("bench", flag.ContinueOnError)
	f.StringVar(&s.rows, "rows", "*", "`patterns` that select among "+strings.Join(searchRows, ", "))
	f.StringVar(&s.parties, "parties", "*", "`patterns` that select among container and trio")
	f.IntVar(&s.keys, "keys", 20_000, "checkpoints in the index")
	f.IntVar(&s.vectors, "vectors", 5000, "vectors of the rows knn, knn-scan and knn-cpu")
	f.IntVar(&s.value, "value", 650, "`bytes` of a checkpoint that are not indexed, beside 350 that are")
	f.Float64Var(&s.seconds, "seconds", 2, "duration of the rows query and knn")
	f.IntVar(&s.rounds, "rounds", 5, "measurements of the row write")
	f.IntVar(&s.connections, "connections", 50, "clients of the row write")
	f.StringVar(&s.limit, "limit", "auto", "the routers' --search-memory")
	s.addBinaryFlags(f)
	return f
}

// measureSearch prints the selected rows for each layout. docs/reference/benchmarks.md describes them.
func measureSearch(ctx context.Context, s *settings, _ []targets.Kind, dir string) error {
	if !s.selectsRow(searchRows...) {
		return fmt.Errorf("no row matches %q", s.rows)
	}
	if s.keys < threadCheckpoints || s.vectors < threadCheckpoints {
		return fmt.Errorf("keys and vectors must be at least %d", threadCheckpoints)
	}
	layouts := []targets.Kind{targets.Container(targets.ContainerName, s.store), targets.ThreeRouters("trio", s.store)}
	layouts = slices.DeleteFunc(layouts, func(k targets.Kind) bool { return !matchesAny(s.parties, k.Name) })
	if len(layouts) == 0 {
		return fmt.Errorf("no target matches %q", s.parties)
	}
	fmt.Println(describeMachine(dir))
	for _, kind := range layouts {
		kind.Flags = []string{"--search-memory", s.limit}
		if err := s.measureSearchLayout(ctx, kind, dir); err != nil {
			return fmt.Errorf("%s: %w", kind.Name, err)
		}
	}
	if s.selectsRow("knn-cpu") {
		return s.measureKernels(ctx)
	}
	return nil
}

func (s *settings) selectsRow(names ...string) bool {
	return slices.ContainsFunc(names, func(name string) bool { return matchesAny(s.rows, name) })
}

// measureSearchLayout gives each group of rows a new store.
func (s *settings) measureSearchLayout(ctx context.Context, kind targets.Kind, dir string) error {
	for _, group := range []struct {
		title   string
		rows    []string
		measure func(*searchRig, context.Context) error
	}{
		{fmt.Sprint(s.keys, " checkpoints"), checkpointRows, (*searchRig).measureCheckpoints},
		{fmt.Sprint(s.vectors, " vectors"), []string{"knn", "knn-scan"}, (*searchRig).measureVectors},
		{"CPU time of a JSON.SET", []string{"write"}, (*searchRig).measureWrites},
	} {
		if !s.selectsRow(group.rows...) {
			continue
		}
		fmt.Printf("\n%s, %s\n", kind.Name, group.title)
		r, err := s.startSearchRig(ctx, kind, dir)
		if err != nil {
			return err
		}
		err = group.measure(r, ctx)
		if err := errors.Join(err, r.stop()); err != nil {
			return err
		}
	}
	return nil
}

// searchRig is a store whose search is measured.
type searchRig struct {
	*settings
	target *targets.Target
	dir    string
	db     *redis.Client
}

func (s *settings) startSearchRig(ctx context.Context, kind targets.Kind, dir string) (*searchRig, error) {
	target, err := kind.Start(ctx, dir)
	if err != nil {
		return nil, err
	}
	return &searchRig{settings: s, target: target, dir: dir, db: connectTo(target)}, nil
}

func (r *searchRig) stop() error {
	r.db.Close()
	return r.target.Stop()
}

func (r *searchRig) isContainer() bool { return len(r.target.Names(targets.ContainerName)) > 0 }

func (r *searchRig) measureCheckpoints(ctx context.Context) error {
	state := strings.Repeat("s", r.value)
	err := r.load(ctx, r.keys, func(n int) []any { return setCheckpoint(n, n, state) })
	if err != nil {
		return err
	}
	if err := r.buildIndex(ctx, checkpointIndex, r.searchRandomThread); err != nil {
		return err
	}
	for _, row := range []struct {
		name    string
		applies bool
		measure func(context.Context) error
	}{
		{"query", true, r.measureQueries},
		{"memory", true, func(context.Context) error { return r.printMemory(r.keys) }},
		{"scan", true, r.measureScan},
		{"failover", !r.isContainer(), r.measureFailover},
		{"restart", r.isContainer(), r.measureRestarts},
	} {
		if !row.applies || !r.selectsRow(row.name) {
			continue
		}
		if err := row.measure(ctx); err != nil {
			return fmt.Errorf("%s: %w", row.name, err)
		}
	}
	return nil
}

func (r *searchRig) load(ctx context.Context, documents int, makeCommand func(n int) []any) error {
	began := time.Now()
	err := writePlan{commands: documents, connections: 4, depth: 250, makeCommand: makeCommand}.run(ctx, r.target)
	if err == nil {
		printSeconds("load, without an index", time.Since(began), "")
	}
	return err
}

// buildIndex creates an index, and waits until the followers have built it too.
func (r *searchRig) buildIndex(ctx context.Context, definition string, search func(context.Context) error) error {
	began := time.Now()
	if err := r.db.Do(ctx, splitWords(definition)...).Err(); err != nil {
		return err
	}
	if err := testbed.Retry(ctx, searchTimeout, "the index answers", ignoreDeadline(ctx, search)); err != nil {
		return err
	}
	printSeconds("build of the index", time.Since(began), "")
	return r.awaitIdleIndexers(ctx)
}

// ignoreDeadline returns an attempt for testbed.Retry that lets a search wait as long as the store wants.
func ignoreDeadline(ctx context.Context, attempt func(context.Context) error) func(context.Context) error {
	return func(context.Context) error { return attempt(ctx) }
}

// awaitIdleIndexers waits until each router has an indexer, and these together use less than a twentieth of a core.
// A client can't ask a follower's indexer for its progress.
func (r *searchRig) awaitIdleIndexers(ctx context.Context) error {
	window := min(time.Second, r.turnLength())
	return testbed.Until(ctx, searchTimeout, "the indexers are idle", func(context.Context) (bool, string) {
		before, beforeErr := r.readIndexersCPU()
		clients.Sleep(ctx, window)
		after, err := r.readIndexersCPU()
		err = errors.Join(beforeErr, err)
		return err == nil && after-before < window/20, fmt.Sprint(after-before, err)
	})
}

// listRouters returns the names of the processes that have a router.
func (r *searchRig) listRouters() []string {
	if r.isContainer() {
		return []string{targets.ContainerName}
	}
	return r.target.Names("router")
}

// findIndexers returns the process ID of each router's indexer. The targets have no other children.
func (r *searchRig) findIndexers() (pids []int, err error) {
	for _, name := range r.listRouters() {
		children := r.target.Children(name)
		if len(children) != 1 {
			return nil, fmt.Errorf("%s has %d child processes", name, len(children))
		}
		pids = append(pids, children[0])
	}
	return pids, nil
}

func (r *searchRig) readIndexersCPU() (time.Duration, error) {
	pids, err := r.findIndexers()
	var sum time.Duration
	for _, pid := range pids {
		used, readErr := targets.ReadCPUTime(pid)
		err = errors.Join(err, readErr)
		sum += used
	}
	return sum, err
}

// printMemory prints the resident memory of the largest indexer, without the pages of its program.
func (r *searchRig) printMemory(documents int) error {
	pids, err := r.findIndexers()
	largest := 0
	for _, pid := range pids {
		_, resident, shared, readErr := testbed.ReadMemory(pid)
		err = errors.Join(err, readErr)
		largest = max(largest, resident-shared)
	}
	if err == nil {
		fmt.Printf("%-29s %d MB, %d bytes for each document\n", "memory of an indexer:", largest/1e6, largest/documents)
	}
	return err
}

// search returns the keys of a search's hits, of which there must be ten.
func (r *searchRig) search(ctx context.Context, command []any) (keys []any, err error) {
	reply, err := r.db.Do(ctx, command...).Result()
	if err != nil {
		return nil, err
	}
	for _, hit := range reply.(map[any]any)["results"].([]any) {
		keys = append(keys, hit.(map[any]any)["id"])
	}
	if len(keys) != threadCheckpoints {
		return nil, fmt.Errorf("the search %s has %d hits", command[2], len(keys))
	}
	return keys, nil
}

func (r *searchRig) searchRandomThread(ctx context.Context) error {
	_, err := r.search(ctx, searchThread(rand.IntN(r.keys/threadCheckpoints)))
	return err
}

func (r *searchRig) measureQueries(ctx context.Context) error {
	return r.measureLatency(ctx, "tag query with ten hits", r.searchRandomThread)
}

// measureLatency repeats a search on one connection.
func (r *searchRig) measureLatency(ctx context.Context, label string, search func(context.Context) error) error {
	var samples []time.Duration
	for end := time.Now().Add(r.turnLength()); len(samples) == 0 || time.Now().Before(end); {
		began := time.Now()
		if err := search(ctx); err != nil {
			return err
		}
		samples = append(samples, time.Since(began))
	}
	printQuantiles(label, samples)
	return nil
}

// scan lists the keys with a prefix, reads each in a pipeline for each page, and passes the replies to use.
func (r *searchRig) scan(
	ctx context.Context, prefix string, read func(key string) []any, use func(key, reply string),
) error {
	for cursor := uint64(0); ; {
		keys, next, err := r.db.Scan(ctx, cursor, prefix+"*", 1000).Result()
		if err != nil {
			return err
		}
		pipe := r.db.Pipeline()
		for _, key := range keys {
			pipe.Do(ctx, read(key)...)
		}
		replies, err := pipe.Exec(ctx)
		if err != nil {
			return err
		}
		for i, reply := range replies {
			use(keys[i], fmt.Sprint(reply.(*redis.Cmd).Val()))
		}
		if next == 0 {
			return nil
		}
		cursor = next
	}
}

// measureScan finds a thread's checkpoints as a client without search would.
func (r *searchRig) measureScan(ctx context.Context) error {
	thread, found, began := makeID(threadIDs, 0), map[string]bool{}, time.Now()
	readThread := func(key string) []any { return []any{"JSON.GET", key, "$.thread_id"} }
	err := r.scan(ctx, checkpointPrefix, readThread, func(key, reply string) {
		if strings.Contains(reply, thread) {
			found[key] = true
		}
	})
	if err != nil {
		return err
	}
	if len(found) != threadCheckpoints {
		return fmt.Errorf("the scan has found %d checkpoints", len(found))
	}
	printSeconds("the same by SCAN and reads", time.Since(began), "")
	return nil
}

// measureOutage prints the time from began until the store serves reads, and until it serves searches.
func (r *searchRig) measureOutage(ctx context.Context, label, addresses string, began time.Time) error {
	read := func(ctx context.Context) error {
		r.db.Close() // a client whose dial has failed would pause for a second
		r.db = clients.PatientClient(addresses, 0)
		return r.db.Exists(ctx, "absent").Err()
	}
	if err := testbed.Retry(ctx, searchTimeout, "reads resume", read); err != nil {
		return err
	}
	remark := fmt.Sprintf(" until searches resume; reads resume after %.1f s", time.Since(began).Seconds())
	if err := testbed.Retry(ctx, searchTimeout, "searches resume", ignoreDeadline(ctx, r.searchRandomThread)); err != nil {
		return err
	}
	printSeconds(label, time.Since(began), remark)
	return nil
}

// killWithIndexer kills all that a router's container would hold. An indexer that outlives its router saves its rows.
func (r *searchRig) killWithIndexer(name string) {
	for _, pid := range r.target.Children(name) {
		_ = syscall.Kill(pid, syscall.SIGKILL)
	}
	r.target.Kill(name)
}

func (r *searchRig) measureFailover(ctx context.Context) error {
	leader, err := r.target.FindLeader(ctx)
	if err != nil {
		return err
	}
	began := time.Now()
	r.killWithIndexer(leader)
	return r.measureOutage(ctx, "kill of the leader", r.target.Clients(), began)
}

// measureRestarts restarts one container after a stop, and then after a kill, which leaves the rows of that stop.
func (r *searchRig) measureRestarts(ctx context.Context) error {
	began := time.Now()
	if err := r.target.Terminate(targets.ContainerName); err != nil {
		return err
	}
	printSeconds("stop", time.Since(began), "")
	if err := r.measureStart(ctx, "start after the stop"); err != nil {
		return err
	}
	r.killWithIndexer(targets.ContainerName)
	return r.measureStart(ctx, "start after a kill")
}

func (r *searchRig) measureStart(ctx context.Context, label string) error {
	began := time.Now()
	if err := r.target.Restart(targets.ContainerName, false); err != nil {
		return err
	}
	return r.measureOutage(ctx, label, r.target.Addr.String(), began)
}

func (r *searchRig) measureVectors(ctx context.Context) error {
	if err := r.load(ctx, r.vectors, setVector); err != nil {
		return err
	}
	if r.selectsRow("knn") {
		if err := r.measureNearest(ctx); err != nil {
			return err
		}
	}
	if r.selectsRow("knn-scan") {
		return r.measureVectorScan(ctx)
	}
	return nil
}

func (r *searchRig) measureNearest(ctx context.Context) error {
	if err := r.buildIndex(ctx, vectorIndex, r.searchRandomVector); err != nil {
		return err
	}
	if err := r.measureLatency(ctx, "the ten nearest vectors", r.searchRandomVector); err != nil {
		return err
	}
	return r.printMemory(r.vectors)
}

func (r *searchRig) searchRandomVector(ctx context.Context) error {
	n := rand.IntN(r.vectors)
	keys, err := r.search(ctx, searchNearest(n))
	if err == nil && keys[0] != fmt.Sprint(vectorPrefix, n) {
		return fmt.Errorf("the nearest neighbour of vector %d is %s", n, keys[0])
	}
	return err
}

// measureVectorScan finds the nearest vector as a client without search would.
func (r *searchRig) measureVectorScan(ctx context.Context) error {
	query, began := makeVector(0), time.Now()
	nearest, highest := "", -1.0
	readVector := func(key string) []any { return []any{"HGET", key, "v"} }
	err := r.scan(ctx, vectorPrefix, readVector, func(key, vector string) {
		if similarity := computeCosine(query, []byte(vector)); similarity > highest {
			nearest, highest = key, similarity
		}
	})
	if err != nil {
		return err
	}
	if nearest != vectorPrefix+"0" {
		return fmt.Errorf("the scan has found %q", nearest)
	}
	printSeconds("the same by SCAN and reads", time.Since(began), "")
	return nil
}
