package migrate_test

import (
	"strings"
	"testing"

	"github.com/distributedstorage/ds/embed"
	"github.com/distributedstorage/ds/internal/datatools/migrate"
	"github.com/distributedstorage/ds/internal/test/require"
)

// startBloomPrimary starts with two filters. The second is too large for one command, and has two layers.
func startBloomPrimary(t *testing.T) *modulePrimary {
	p := startModulePrimary(t, "")
	p.do(0, "BF.INSERT small CAPACITY 2 ITEMS a b c")
	p.do(0, "BF.INSERT large CAPACITY 30 EXPANSION 30000 ITEMS %s", strings.Join(strings.Split("abcdefghijklmnopqrstuvwxyz0123456789", ""), " "))
	p.takeSnapshot("small", "large")
	return p
}

func TestFiltersAreCopied(t *testing.T) {
	withEachMethod(t, func(t *testing.T, method method) {
		source, store := startBloomPrimary(t), startStore(t, embed.RouterConfig{})
		m := newMigration(t, source.proxyAddr, store.addr, method).start().awaitSync()
		for _, command := range []string{"BF.ADD small d", "BF.MADD large A B", "BF.RESERVE empty 0.1 10", "BF.ADD new a"} {
			source.write(command, command)
		}
		m.awaitSync().cutOver()
		assertSame(t, source.contents(1), store.contents(1))
		require.Equal(t, store.do(0, "BF.MEXISTS large a 9 B C"), "[true true true false]")

		// One bit differs, and the header does not.
		store.do(0, "BF.LOADCHUNK large 900000 x")
		v, err := m.Verify(t.Context())
		require.NoError(t, err)
		require.Equal(t, v.Equal, 3)
		assertTexts(t, v.Differences.Describe(), `with a different value: "large"`)
	})
}

func TestReplicatedFiltersHaveTheDefaultsOfTheSource(t *testing.T) {
	t.Parallel()
	source, store := startBloomPrimary(t), startStore(t, embed.RouterConfig{})
	source.FilterSettings = "return {'bf-initial-size', '7', 'bf-error-rate', '0.001', 'bf-expansion-factor', '3'}"
	m := newMigration(t, source.proxyAddr, store.addr, replicating).start().awaitSync()
	source.write("BF.INSERT added CAPACITY 7 ERROR 0.001 EXPANSION 3 ITEMS a", "BF.ADD added a")
	source.write("BF.INSERT inserted CAPACITY 9 ERROR 0.001 EXPANSION 3 ITEMS error", "BF.INSERT inserted capacity 9 ITEMS error")
	source.write("BF.RESERVE reserved 0.1 5 EXPANSION 3", "BF.RESERVE reserved 0.1 5")
	source.write("BF.INSERT full CAPACITY 1 ERROR 0.001 EXPANSION 3 NONSCALING ITEMS a", "BF.INSERT full CAPACITY 1 NONSCALING ITEMS a")
	source.write("PING", "BF.ADD full b")
	m.awaitSync()
	assertSame(t, source.contents(1), store.contents(1))
	require.Equal(t, strings.Contains(store.do(0, "INFO commandstats"), "bf.loadchunk:calls=7,"), true) // nothing was read again
	m.cutOver()
}

// The error for an item without room is an element of the reply.
func TestFilterThatRefusesAnItemIsReadAgain(t *testing.T) {
	t.Parallel()
	source, store := startBloomPrimary(t), startStore(t, embed.RouterConfig{})
	m := newMigration(t, source.proxyAddr, store.addr, replicating).start().awaitSync()
	source.write("BF.RESERVE last 0.01 1", "BF.RESERVE last 1e-323 1") // no second layer can halve that rate
	source.write("BF.MADD last a b", "BF.MADD last a b")
	m.awaitSync()
	require.Equal(t, store.do(0, "BF.MEXISTS last a b"), "[true true]")
}

func TestReplicatedCommandsOfUnsupportedTypesAreNamed(t *testing.T) {
	t.Parallel()
	source, store := startModulePrimary(t, ""), startStore(t, embed.RouterConfig{})
	source.takeSnapshot()
	source.Types = map[string]string{"series": "TSDB-TYPE", "seen": "bloomfltr"}
	m := newMigration(t, source.proxyAddr, store.addr, replicating).start().awaitSync()
	source.write("RPUSH series x", "TS.ADD series 1 2")
	source.write("RPUSH seen x", "BF.INSERT seen CAPACITY 100 ERROR 0.01 TIGHTENING 0.5 SEED s ITEMS a")
	source.write("PING", "BF.ADD seen b")
	m.awaitNote(`of type TSDB-TYPE (time series), which is read again: "series"`)
	m.awaitNote("of type bloomfltr (Valkey's Bloom filter")
	m.awaitSync()
	require.Equal(t, store.do(0, "EXISTS series seen"), "0")

	scanning := newMigration(t, source.proxyAddr, store.addr, func(c *migrate.Config) { c.Replace = true })
	assertTexts(t, scanning.check().Problems, `of type TSDB-TYPE (time series): "series"`, "of type bloomfltr (Valkey's Bloom filter")
}
