package search

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/distributedstorage/ds/internal/search/control"
	"github.com/distributedstorage/ds/internal/test/require"
	"github.com/distributedstorage/ds/internal/transport/indexerlink"
	"github.com/distributedstorage/ds/internal/transport/respcodec"
)

// rig is an indexer on a fakeStore, with the router's end of its link.
type rig struct {
	*indexer
	t      *testing.T
	store  *fakeStore
	parent *indexerlink.Parent
	stop   func() // returns when the rows are saved

	reports atomic.Int64             // the number of statuses that the router has received
	held    atomic.Pointer[[]string] // the prefixes of the latest request for a hold
}

// startRig starts an indexer. Each function of adjust may change it before that.
func startRig(t *testing.T, store *fakeStore, adjust ...func(*indexer)) *rig {
	near, far := net.Pipe()
	r := &rig{t: t, store: store, parent: indexerlink.NewParent(near)}
	r.indexer = newIndexer(store, control.NewBudget(1<<30), &rowFile{}, func(text string) { t.Log(text) })
	for _, change := range adjust {
		change(r.indexer)
	}
	r.parent.OnHold = func(prefixes []string) { r.held.Store(&prefixes) }
	store.locked(store.breakLogLocked)
	ctx, cancel := context.WithCancel(context.Background())
	var tasks sync.WaitGroup
	tasks.Go(func() { r.run(ctx, indexerlink.NewChild(far), cancel) })
	tasks.Go(func() { _ = r.parent.Serve(func(indexerlink.Status) { r.reports.Add(1) }) })
	r.stop = func() {
		cancel()
		tasks.Wait()
	}
	t.Cleanup(r.stop)
	return r
}

// askAs sends a command for a user with key patterns. Spaces separate the patterns, and the words of the command.
// Within a word, ␣ stands for a space.
func (r *rig) askAs(ctx context.Context, patterns, command string) respcodec.Reply {
	name, args, _ := strings.Cut(command, " ")
	argv := bytes.Fields([]byte(args))
	for i := range argv {
		argv[i] = bytes.ReplaceAll(argv[i], []byte("␣"), []byte(" "))
	}
	request := indexerlink.AppendRequest(nil, false, strings.Fields(patterns), name, argv)
	var encoded []byte
	end, err := r.parent.Ask(ctx, request, func(slice []byte) error {
		encoded = append(encoded, slice...)
		return nil
	})
	encoded = append(encoded, end...)
	if err != nil {
		return respcodec.Reply{Kind: '-', Text: err.Error()}
	}
	reply, err := (&respcodec.Reader{Reader: bufio.NewReader(bytes.NewReader(encoded))}).ReadReply()
	if err != nil {
		r.t.Errorf("%s: %v in %q", command, err, encoded)
	}
	return reply
}

func (r *rig) ask(command string) respcodec.Reply { return r.askAs(context.Background(), "*", command) }

// expect checks the reply to a command, as flatten shows it.
func (r *rig) expect(command, want string) {
	r.t.Helper()
	require.Equal(r.t, flatten(r.ask(command)), want)
}

func (r *rig) expectError(command string, parts ...string) {
	r.t.Helper()
	require.ErrorContains(r.t, r.ask(command).Err(), parts...)
}

// create makes an index of the hashes whose keys begin with its name.
func (r *rig) create(name string) {
	r.t.Helper()
	r.expect("ft.create "+name+" PREFIX 1 "+name+" SCHEMA t TAG n NUMERIC", "OK")
}

func (r *rig) expectCount(name string, want int) {
	r.t.Helper()
	r.expect("ft.search "+name+" * LIMIT 0 0", fmt.Sprint(want))
}

// fill writes hashes with a prefix, each with a tag of its own.
func (f *fakeStore) fill(prefix string, n int) {
	for i := range n {
		f.set(fmt.Sprint(prefix, i), hash("t", fmt.Sprintf("%0100d", i)))
	}
}

func (f *fakeStore) count(counter *int) (n int) {
	f.locked(func() { n = *counter })
	return n
}

// describe returns the status of an index.
func (r *rig) describe(name string) indexerlink.IndexStatus {
	status, _ := r.collectStatus()
	for _, x := range status.Indexes {
		if x.Name == name {
			return x
		}
	}
	return indexerlink.IndexStatus{}
}

// flatten joins the strings and numbers of a reply with spaces.
func flatten(r respcodec.Reply) string {
	if r.IsInt() {
		return fmt.Sprint(r.N)
	}
	if r.Kind != '*' {
		return r.Text
	}
	words := make([]string, len(r.Items))
	for i, item := range r.Items {
		words[i] = flatten(item)
	}
	return strings.Join(words, " ")
}

// pass lets virtual time pass.
func pass(d time.Duration) { <-time.After(d) }
