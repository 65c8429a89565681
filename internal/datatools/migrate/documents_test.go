package migrate_test

import (
	"strings"
	"testing"

	"github.com/distributedstorage/ds/embed"
	"github.com/distributedstorage/ds/internal/datatools/dump"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/rdb"
	"github.com/distributedstorage/ds/internal/test/fakeprimary"
	"github.com/distributedstorage/ds/internal/test/require"
)

// modulePrimary stands in for a Redis with modules, which Debian lacks.
type modulePrimary struct {
	*server
	*fakeprimary.Primary
	proxyAddr string
}

// startJSONPrimary starts with the document "doc".
func startJSONPrimary(t *testing.T, extraInfo, text string) *modulePrimary {
	p := startModulePrimary(t, extraInfo)
	p.do(0, "JSON.SET doc $ %s", text)
	w := dump.NewRDB(&p.Snapshot, rdb.Redis50, "")
	require.NoError(t, w.Write(&dump.Record{Key: []byte("doc"), Type: kv.TypeJSON, Members: rdb.OneMember([]byte(text))}))
	require.NoError(t, w.Close())
	return p
}

func startModulePrimary(t *testing.T, extraInfo string) *modulePrimary {
	store := startStore(t, embed.RouterConfig{})
	proxy := fakeprimary.Start(t, store.addr, extraInfo)
	return &modulePrimary{server: store, Primary: proxy, proxyAddr: proxy.Addr()}
}

// takeSnapshot makes the current state of some keys the start of the replication stream.
func (p *modulePrimary) takeSnapshot(keys ...string) {
	w := dump.NewRDB(&p.Snapshot, rdb.Redis50, "")
	for _, key := range keys {
		r, err := rdb.DecodePayload([]byte(p.do(0, "DUMP %s", key)), rdb.MaxStringBytes, func(int) {})
		require.NoError(p.t, err)
		r.Key = []byte(key)
		require.NoError(p.t, w.Write(r))
	}
	require.NoError(p.t, w.Close())
}

// write runs a command, and replicates another one.
func (p *modulePrimary) write(command, replicated string) {
	p.do(0, "%s", command)
	p.Replicate(strings.Fields(replicated)...)
}

func TestLastMemberIsDeletedAsInTheSource(t *testing.T) {
	t.Parallel()
	for version, c := range map[string]struct{ effect, want string }{
		"7.2.4": {"JSON.CLEAR doc", "[[]]"}, "8.0.0": {"DEL doc", "[<nil>]"},
	} {
		source, store := startJSONPrimary(t, "redis_version:"+version, "[1]"), startStore(t, embed.RouterConfig{})
		m := newMigration(t, source.proxyAddr, store.addr, replicating).start().awaitSync()
		source.write(c.effect, "JSON.DEL doc $[0]")
		m.awaitSync()
		require.Equal(t, store.do(0, "JSON.MGET doc ."), c.want)
		require.Equal(t, strings.Contains(store.do(0, "INFO commandstats"), "json.del"), true)
		m.cutOver()
	}
}

func TestDocumentsAreReplicated(t *testing.T) {
	t.Parallel()
	source, store := startJSONPrimary(t, "", "[2.50,[]]"), startStore(t, embed.RouterConfig{})
	m := newMigration(t, source.proxyAddr, store.addr, replicating).start().awaitSync()
	require.Equal(t, store.do(0, "JSON.GET doc"), "[2.5,[]]")
	for _, command := range []string{"JSON.NUMINCRBY doc $[0] 0.5", "JSON.MSET doc $[1] [1] new $ true", "JSON.ARRAPPEND doc $[1] 2"} {
		source.write(command, command)
	}
	m.awaitSync()
	require.Equal(t, store.do(0, "JSON.MGET doc new ."), "[[3.0,[1,2]] true]")
	require.Equal(t, strings.Contains(store.do(0, "INFO commandstats"), "json.arrappend"), true)

	// The store lacks this option of Redis 8.8, so the document is read again.
	source.write("JSON.SET new $ [0.5]", "JSON.SET new $ [0.5] FPHA FP16")
	require.Eventually(t, "the document to be read again", func() bool { return store.do(0, "JSON.MGET new .") == "[[0.5]]" })
	m.cutOver()
	assertSame(t, source.contents(1), store.contents(1))
}

func TestDocumentsOfValkeyAreReadAgain(t *testing.T) {
	t.Parallel()
	source, store := startJSONPrimary(t, "valkey_version:9.0.0", "2.5"), startStore(t, embed.RouterConfig{})
	m := newMigration(t, source.proxyAddr, store.addr, replicating).start().awaitSync()
	source.write("JSON.SET doc $ 3", "JSON.NUMINCRBY doc $ 0.5") // the store's result would be 3.0
	m.awaitSync()
	require.Equal(t, store.do(0, "JSON.GET doc"), "3")
	m.cutOver()
}
