package integration

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/distributedstorage/ds/internal/sys/certs"
	"github.com/distributedstorage/ds/internal/test/require"
	"github.com/distributedstorage/ds/internal/test/testbed"
)

// searchStore is a store on which several checks of search run in turn. Each check has its own keys and indexes.
type searchStore struct {
	*testing.T
	routers   []*testbed.Program // or the process of one container
	group     *testbed.Processes // nil for one container
	addresses []string           // by router
	options   redis.Options      // of a client, except for its address
	isCluster bool

	// writer and reader are separate connections, to any router that runs.
	writer, reader *redis.Client
}

// searchLayout describes a store. A secured one has a password and --cluster, and accepts only TLS with client
// certificates.
type searchLayout struct {
	routers   int // 0 for one container
	isSecured bool
	flags     []string
}

// startSearchStore starts a store on empty volumes, and waits until it serves.
func startSearchStore(t *testing.T, layout searchLayout) *searchStore {
	t.Helper()
	s := &searchStore{T: t}
	if layout.routers == 0 {
		s.routers = append(s.routers, defineOneProcess(t, binaries, t.TempDir(), layout.flags...))
	} else {
		s.group = defineStore(t, testbed.Config{Routers: layout.routers, Flags: layout.flags}).Processes
		s.routers = s.group.Routers
	}
	for _, p := range s.routers {
		s.addresses = append(s.addresses, p.Flag("--clients"))
	}
	if layout.isSecured {
		s.secureRouters()
	}
	s.connectClients()
	s.startProcesses()
	return s
}

// searchStoreOf returns the store of a container that has been started.
func searchStoreOf(t *testing.T, p *testbed.Program) *searchStore {
	s := &searchStore{T: t, routers: []*testbed.Program{p}, addresses: []string{p.Flag("--clients")}}
	s.connectClients()
	return s
}

// secureRouters gives the routers' client addresses to their TLS ports, and closes the plain ones.
func (s *searchStore) secureRouters() {
	const password = "a long password"
	dir := s.TempDir()
	in := func(name string) string { return filepath.Join(dir, name) }
	require.Success(s.T)(certs.Generate(dir, []string{"127.0.0.1"}))
	for n, p := range s.routers {
		p.SetFlag("--clients", "off")
		p.Args = append(p.Args, "--requirepass", password, "--tls-port", s.addresses[n],
			"--cluster=true", "--announce", strings.Join(s.addresses, ","),
			"--tls-cert-file", in(certs.CertFile), "--tls-key-file", in(certs.KeyFile),
			"--tls-ca-cert-file", in(certs.CAFile), "--tls-auth-clients", "yes")
	}
	config, err := certs.Client(in(certs.CAFile), in(certs.ClientFile), in(certs.ClientKey))
	require.NoError(s.T, err)
	s.options = redis.Options{Password: password, TLSConfig: config}
	s.isCluster = true
}

func (s *searchStore) listPrograms() []*testbed.Program {
	if s.group == nil {
		return s.routers
	}
	return s.group.Programs()
}

// startProcesses starts the processes that do not run, and waits until the store serves.
func (s *searchStore) startProcesses() {
	s.Helper()
	for _, p := range s.listPrograms() {
		if !p.Running() {
			require.NoError(s.T, p.Start())
		}
	}
	for _, address := range s.addresses { // after a refused dial, a client would pause for a second
		require.Eventually(s.T, "the port "+address, func() bool {
			conn, err := net.Dial("tcp", address)
			return err == nil && conn.Close() == nil
		})
	}
	s.ask("DBSIZE")
	if s.group != nil {
		require.NoError(s.T, testbed.WaitInSync(s.Context(), s.reader, len(s.group.Servers), waitTimeout))
	}
}

// check runs a subtest. It ends the test if that fails, because later checks would inherit the damage.
func (s *searchStore) check(name string, do func(*searchStore)) {
	passed := s.Run(name, func(t *testing.T) {
		shared := *s
		shared.T = t
		do(&shared)
	})
	if !passed {
		s.FailNow()
	}
}

func (s *searchStore) connectClients() {
	s.writer = s.connect(s.addresses...)
	s.reader = s.connect(s.addresses...)
}

// connect returns a client of RESP2 with one connection, which tries the addresses in turn and resends nothing.
func (s *searchStore) connect(addresses ...string) *redis.Client {
	o := s.options
	o.Addr, o.Protocol, o.DisableIdentity = addresses[0], 2, true
	o.PoolSize, o.MaxRetries, o.DialerRetries = 1, -1, 1
	o.DialTimeout, o.ReadTimeout, o.WriteTimeout = waitTimeout, waitTimeout, waitTimeout
	dial := redis.NewDialer(&o)
	o.Dialer = func(ctx context.Context, network, _ string) (conn net.Conn, err error) {
		for _, address := range addresses {
			conn, err = dial(ctx, network, address)
			if err == nil {
				break
			}
		}
		return conn, err
	}
	db := redis.NewClient(&o)
	s.Cleanup(func() { db.Close() })
	return db
}

// isTransient reports whether a command has failed for a fault, or because a busy machine has caused an election.
func isTransient(err error) bool {
	if !errors.As(err, new(redis.Error)) {
		return err != nil
	}
	kind, _, _ := strings.Cut(err.Error(), " ")
	return slices.Contains([]string{"LOADING", "NOSERVER", "UNKNOWN", "BUSY"}, kind)
}

// repeatWhileTransient returns the first result of attempt that is no transient error.
func repeatWhileTransient(ctx context.Context, attempt func() error) (err error) {
	waitErr := require.Poll(ctx, waitTimeout, func() bool {
		err = attempt()
		return !isTransient(err)
	})
	if waitErr != nil {
		return fmt.Errorf("%w; the last error is: %v", waitErr, err)
	}
	return err
}

// askPatiently returns the first reply to a command that is no transient error.
func askPatiently(ctx context.Context, db *redis.Client, command ...any) (reply any, err error) {
	err = repeatWhileTransient(ctx, func() (err error) {
		reply, err = db.Do(ctx, command...).Result()
		return err
	})
	return reply, err
}

// ask returns the reader's reply to a command, which must succeed.
func (s *searchStore) ask(command ...any) any {
	s.Helper()
	reply, err := askPatiently(s.Context(), s.reader, command...)
	if err != nil {
		s.Fatalf("%.100q: %v", command, err)
	}
	return reply
}

// expectError checks that the reader's command fails with the text.
func (s *searchStore) expectError(text string, command ...any) {
	s.Helper()
	_, err := askPatiently(s.Context(), s.reader, command...)
	require.ErrorContains(s.T, err, text)
}

// repetitionErrors are the replies to commands whose earlier attempt has taken effect.
var repetitionErrors = []string{"no such key", "Index already exists", "Unknown index name"}

// writePatiently sends a pipeline until it succeeds. So the commands must have the same effect if they are repeated.
func writePatiently(ctx context.Context, db *redis.Client, commands ...[]any) error {
	attempts := 0
	err := repeatWhileTransient(ctx, func() error {
		attempts++
		pipe := db.Pipeline()
		for _, command := range commands {
			pipe.Do(ctx, command...)
		}
		_, err := pipe.Exec(ctx)
		return err
	})
	isInError := func(text string) bool { return strings.Contains(err.Error(), text) }
	if err != nil && attempts > 1 && slices.ContainsFunc(repetitionErrors, isInError) {
		return nil
	}
	return err
}

// write sends commands on the writer's connection, and returns when they are acknowledged.
func (s *searchStore) write(commands ...[]any) {
	s.Helper()
	for batch := range slices.Chunk(commands, 500) {
		err := writePatiently(s.Context(), s.writer, batch...)
		if err != nil {
			s.Fatalf("%d commands, from %.50q on: %v", len(batch), batch[0], err)
		}
	}
}

// writeLine is like write, for a command whose words contain no spaces.
func (s *searchStore) writeLine(format string, args ...any) {
	s.Helper()
	s.write(splitCommand(fmt.Sprintf(format, args...)))
}

// writeLines is like writeLine, for a pipeline.
func (s *searchStore) writeLines(lines ...string) {
	s.Helper()
	var commands [][]any
	for _, line := range lines {
		commands = append(commands, splitCommand(line))
	}
	s.write(commands...)
}

func (s *searchStore) dropIndexAndDocuments(index string) {
	s.Helper()
	s.writeLine("FT.DROPINDEX %s DD", index)
}

// expectReply checks the reader's reply, as fmt prints it.
func (s *searchStore) expectReply(want string, command ...any) {
	s.Helper()
	got := fmt.Sprint(s.ask(command...))
	if got != want {
		s.Fatalf("%q gives %s, want %s", command, got, want)
	}
}

// searchResult is the reply to FT.SEARCH.
type searchResult struct {
	total int
	hits  []searchHit
}

type searchHit struct {
	key    string
	fields map[string]string
}

// String returns the total, and then each key with its fields, as in "2 a n=1 b n=2".
func (r searchResult) String() string {
	words := []string{fmt.Sprint(r.total)}
	for _, hit := range r.hits {
		words = append(words, hit.key)
		for _, name := range slices.Sorted(maps.Keys(hit.fields)) {
			words = append(words, name+"="+hit.fields[name])
		}
	}
	return strings.Join(words, " ")
}

// parseSearchResult parses a reply of RESP2 without scores.
func parseSearchResult(reply any) searchResult {
	items := reply.([]any)
	result := searchResult{total: int(items[0].(int64))}
	for _, item := range items[1:] {
		if key, isKey := item.(string); isKey {
			result.hits = append(result.hits, searchHit{key: key, fields: map[string]string{}})
			continue
		}
		for pair := range slices.Chunk(item.([]any), 2) {
			result.hits[len(result.hits)-1].fields[pair[0].(string)] = pair[1].(string)
		}
	}
	return result
}

// searchCommand returns an FT.SEARCH. The options are separated by spaces.
func searchCommand(index, query, options string) []any {
	return append([]any{"FT.SEARCH", index, query}, splitCommand(options)...)
}

func (s *searchStore) search(index, query, options string) searchResult {
	s.Helper()
	return parseSearchResult(s.ask(searchCommand(index, query, options)...))
}

// expectResult checks the first search that succeeds. want has the format of searchResult.String.
func (s *searchStore) expectResult(want, index, query, options string) {
	s.Helper()
	got := s.search(index, query, options).String()
	if got != want {
		s.Fatalf("FT.SEARCH %s %q %s:\n got %.500s\nwant %.500s", index, query, options, got, want)
	}
}

// findInfoField returns a field of the reply to FT.INFO as text, or "".
func findInfoField(reply any, name string) string {
	for pair := range slices.Chunk(reply.([]any), 2) {
		if pair[0] == name {
			return fmt.Sprint(pair[1])
		}
	}
	return ""
}

// findIndexers returns the IDs of a router's children that are indexers.
func findIndexers(router *testbed.Program) []int {
	return slices.DeleteFunc(router.Children(), func(pid int) bool {
		line, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid))
		return !slices.Contains(strings.Split(string(line), "\x00"), "indexer")
	})
}

// awaitIndexer waits until a router has one indexer, and returns its process ID.
func (s *searchStore) awaitIndexer(router *testbed.Program) int {
	s.Helper()
	var pids []int
	require.Eventually(s.T, "the indexer of "+router.Name, func() bool {
		pids = findIndexers(router)
		return len(pids) == 1
	})
	return pids[0]
}

// killIndexer returns when the router's indexer has ended.
func (s *searchStore) killIndexer(router *testbed.Program) {
	s.Helper()
	pid := s.awaitIndexer(router)
	require.NoError(s.T, syscall.Kill(pid, syscall.SIGKILL))
	require.Eventually(s.T, "the end of the indexer", func() bool { return !slices.Contains(findIndexers(router), pid) })
}

// awaitLeader returns the router that serves.
func (s *searchStore) awaitLeader() *testbed.Program {
	s.Helper()
	if len(s.routers) == 1 {
		return s.routers[0]
	}
	leader, err := s.group.WaitForLeader(s.Context())
	require.NoError(s.T, err)
	return leader
}

// readProcessCounter returns the number after a label in a file of /proc/PID.
func (s *searchStore) readProcessCounter(pid int, file, label string) (n int) {
	s.Helper()
	_, rest, _ := strings.Cut(string(require.ReadFile(s.T, fmt.Sprintf("/proc/%d/%s", pid, file))), label)
	require.Success(s.T)(fmt.Sscan(rest, &n))
	return n
}
