package integration

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/distributedstorage/ds/internal/test/load"
	"github.com/distributedstorage/ds/internal/test/require"
)

// forEachShape calls do for small and for paged documents of each kind. pad gives fields that size.
func forEachShape(s *searchStore, do func(s *searchStore, kind documentKind, pad func(documentFields) documentFields)) {
	keepSmall := func(d documentFields) documentFields { return d }
	for _, kind := range documentKinds {
		s.check("Small"+string(kind), func(s *searchStore) { do(s, kind, keepSmall) })
		s.check("Paged"+string(kind), func(s *searchStore) { do(s, kind, documentFields.withPadding) })
	}
}

// checkKeyCommands changes documents by commands that know nothing of them. Each change must show in the next search.
func checkKeyCommands(s *searchStore, kind documentKind, pad func(documentFields) documentFields) {
	s.write(kind.defineIndex("keys", "{k}in:", "n NUMERIC"))
	expectAfter := func(command []any, want string) {
		s.Helper()
		s.write(command)
		s.expectResult(want, "keys", "@n:[0 +inf]", "SORTBY n RETURN 1 n")
	}
	expectAfter(kind.setFields("{k}in:a", pad(documentFields{"n": 1})), "1 {k}in:a n=1")
	expectAfter(splitCommand("RENAME {k}in:a {k}in:b"), "1 {k}in:b n=1")
	expectAfter(splitCommand("RENAME {k}in:b {k}out"), "0")
	expectAfter(splitCommand("COPY {k}out {k}in:a"), "1 {k}in:a n=1")
	script := []any{"EVAL", "redis.call(ARGV[1], KEYS[1], unpack(ARGV, 3)) return 1", 1, "{k}in:a"}
	expectAfter(append(script, kind.setField("{k}in:a", "n", 2)...), "1 {k}in:a n=2")
	expectAfter(splitCommand("RENAME {k}out {k}in:b"), "2 {k}in:b n=1 {k}in:a n=2")
	expectAfter(splitCommand("RENAME {k}in:a {k}in:b"), "1 {k}in:b n=2")
	if !s.isCluster { // which has only database 0
		expectAfter(splitCommand("MOVE {k}in:b 1"), "0")
		s.writeLines("SELECT 1", "MOVE {k}in:b 0", "SELECT 0")
		s.expectResult("1 {k}in:b n=2", "keys", "*", "RETURN 1 n")
	}

	otherKind := documentKinds[1-slices.Index(documentKinds, kind)]
	expectAfter(otherKind.setFields("{k}in:other", pad(documentFields{"n": 3})), "1 {k}in:b n=2")
	expectAfter(splitCommand("COPY {k}in:b {k}out"), "1 {k}in:b n=2")
	expectAfter(splitCommand("RENAME {k}in:other {k}in:b"), "0")
	expectAfter(splitCommand("COPY {k}out {k}in:b REPLACE"), "1 {k}in:b n=2")
	expectAfter(splitCommand("SET {k}in:b string"), "0")
	expectAfter(splitCommand("RENAME {k}out {k}in:b"), "1 {k}in:b n=2")
	expectAfter(splitCommand("UNLINK {k}in:b"), "0")
	s.dropIndexAndDocuments("keys")
}

// checkSwap exchanges database 0 with one that has other documents under the same keys.
func checkSwap(s *searchStore) {
	if s.isCluster {
		s.Skip("a cluster has only database 0")
	}
	swap := func() { require.NoError(s.T, s.writer.Do(s.Context(), "SWAPDB", 0, 1).Err()) }
	s.write(hashKind.defineIndex("swap", "swap:", "n NUMERIC"))
	s.writeLines("HSET swap:a n 1", "HSET swap:b n 2", "SELECT 1", "HSET swap:b n 3", "HSET swap:c n 4", "SELECT 0")
	s.expectResult("2 swap:a n=1 swap:b n=2", "swap", "*", "SORTBY n")

	swap() // the index stays with database 0
	s.expectResult("2 swap:b n=3 swap:c n=4", "swap", "*", "SORTBY n")
	swap()
	s.expectResult("2 swap:a n=1 swap:b n=2", "swap", "*", "SORTBY n")
	s.dropIndexAndDocuments("swap")
}

// checkExpiry never reads the keys, so only the passing of time can remove them from the index.
func checkExpiry(s *searchStore, kind documentKind, pad func(documentFields) documentFields) {
	const lifetimeMillis, hourMillis = 150, 3_600_000
	s.write(kind.defineIndex("expiry", "expiry:", "n NUMERIC", "tag TAG"))
	for n := range 3 {
		s.write(kind.setFields(fmt.Sprint("expiry:", n), pad(documentFields{"n": n, "tag": "set"})))
	}
	s.writeLine("PEXPIRE expiry:0 %d", hourMillis)
	s.expectResult("3", "expiry", "@tag:{set}", "LIMIT 0 0")

	s.writeLine("PEXPIRE expiry:1 %d", lifetimeMillis)
	s.search("expiry", "*", "") // unless the machine stalls, the index sees the key before it expires
	s.awaitStoreTime(lifetimeMillis)
	s.expectResult("2 expiry:0 expiry:2", "expiry", "@tag:{set}", "SORTBY n NOCONTENT")
	require.Equal(s.T, findInfoField(s.ask("FT.INFO", "expiry"), "num_docs"), "2")

	if kind == hashKind {
		s.writeLine("HPEXPIRE expiry:0 %d FIELDS 1 tag", hourMillis)
		s.writeLine("HPEXPIRE expiry:2 %d FIELDS 1 tag", lifetimeMillis)
		s.search("expiry", "*", "")
		s.awaitStoreTime(lifetimeMillis)
		s.expectResult("1", "expiry", "@tag:{set}", "LIMIT 0 0")
		s.expectResult("2 expiry:0 n=0 tag=set expiry:2 n=2", "expiry", "*", "SORTBY n RETURN 2 n tag")
	}
	s.dropIndexAndDocuments("expiry")
}

// awaitStoreTime waits until the store's clock has advanced by more than the given milliseconds.
func (s *searchStore) awaitStoreTime(millis int64) {
	var began int64
	require.Eventually(s.T, "the store's clock", func() bool {
		now, err := s.reader.Time(s.Context()).Result()
		if err == nil && began == 0 {
			began = now.UnixMilli()
		}
		return err == nil && now.UnixMilli() > began+millis
	})
}

// The bank has two groups of accounts in different hash slots. Each group has two small and two paged accounts.
const bankGroups, groupAccounts, openingBalance = 2, 4, 1000

func nameAccount(group, account int) string { return fmt.Sprintf("bank:{%d}%d", group, account) }

// openBank creates the index "bank" and its accounts.
func (s *searchStore) openBank(kind documentKind) {
	s.write(kind.defineIndex("bank", "bank:", "balance NUMERIC"))
	for group := range bankGroups {
		for account := range groupAccounts {
			fields := documentFields{"balance": openingBalance}
			if account%2 == 1 {
				fields = fields.withPadding()
			}
			s.write(kind.setFields(nameAccount(group, account), fields))
		}
	}
}

// startBankTransfers has a client for each group move money between its accounts. A pause of 0 saturates the store.
func (s *searchStore) startBankTransfers(kind documentKind, pause time.Duration) (stop func()) {
	var clients []func(context.Context)
	for group := range bankGroups {
		db := s.connect(s.addresses...)
		clients = append(clients, func(ctx context.Context) {
			for load.Sleep(ctx, pause) {
				err := repeatWhileTransient(ctx, func() error { return transferOnce(ctx, db, kind, group) })
				if err != nil && ctx.Err() == nil {
					s.Errorf("a transfer: %v", err)
					return
				}
			}
		})
	}
	stop = load.Background(s.Context(), clients...)
	s.Cleanup(stop)
	return stop
}

func transferOnce(ctx context.Context, db *redis.Client, kind documentKind, group int) error {
	accounts, amount := rand.Perm(groupAccounts), 1+rand.IntN(100)
	tx := db.TxPipeline()
	tx.Do(ctx, kind.incrementField(nameAccount(group, accounts[0]), "balance", -amount)...)
	tx.Do(ctx, kind.incrementField(nameAccount(group, accounts[1]), "balance", amount)...)
	_, err := tx.Exec(ctx)
	return err
}

var bankSearch = searchCommand("bank", "*", "SORTBY balance RETURN 1 balance")

// expectBalanced checks the reply to bankSearch. The order comes from the index and the balances from the documents,
// so the two must agree.
func (s *searchStore) expectBalanced(result searchResult) {
	s.Helper()
	const accounts = bankGroups * groupAccounts
	var balances []int
	sum := 0
	for _, hit := range result.hits {
		balance, err := strconv.Atoi(hit.fields["balance"])
		require.NoError(s.T, err)
		balances = append(balances, balance)
		sum += balance
	}
	if result.total != accounts || sum != accounts*openingBalance || !slices.IsSorted(balances) {
		s.Fatalf("a search shows the sum %d: %s", sum, result)
	}
}

// watchBank searches until it has seen the given number of states, which must all be balanced. It returns the number
// of searches, and of those that had to be repeated.
func (s *searchStore) watchBank(states int) (searches, failed int) {
	s.Helper()
	seen := map[string]bool{}
	for n := range states {
		require.Eventually(s.T, "another state of the bank", func() bool {
			searches++
			reply, err := s.reader.Do(s.Context(), bankSearch...).Result()
			if isTransient(err) {
				failed++
				reply, err = askPatiently(s.Context(), s.reader, bankSearch...)
			}
			require.NoError(s.T, err)
			result := parseSearchResult(reply)
			s.expectBalanced(result)
			seen[result.String()] = true
			return len(seen) > n
		})
	}
	return searches, failed
}

// checkTransfers searches documents that are rewritten all the time. Only a busy machine may fail a few searches.
func checkTransfers(s *searchStore) {
	for _, kind := range documentKinds {
		s.openBank(kind)
		stop := s.startBankTransfers(kind, 0)
		searches, failed := s.watchBank(sized(50, 500))
		stop()
		if failed > searches/5 {
			s.Errorf("%d of %d searches have failed", failed, searches)
		}
		s.dropIndexAndDocuments("bank")
	}
}

// checkNewIndex asks for an index from before its creation until it answers. Its first answer must be complete.
func checkNewIndex(s *searchStore) {
	documents := sized(5000, 50_000)
	var commands [][]any
	for n := range documents {
		commands = append(commands, []any{"HSET", fmt.Sprint("new:", n), "n", n})
	}
	s.write(commands...)
	countInSearch := func(reply any) string { return fmt.Sprint(parseSearchResult(reply).total) }
	countInInfo := func(reply any) string { return findInfoField(reply, "num_docs") }
	expectComplete := func(change func()) {
		s.Helper()
		awaitSearch := s.startAsking(searchCommand("new", "@n:[0 +inf]", "LIMIT 0 0"))
		awaitInfo := s.startAsking([]any{"FT.INFO", "new"})
		change()
		require.Equal(s.T, countInSearch(awaitSearch()), strconv.Itoa(documents))
		require.Equal(s.T, countInInfo(awaitInfo()), strconv.Itoa(documents))
	}
	create := func() { s.write(hashKind.defineIndex("new", "new:", "n NUMERIC")) }
	expectComplete(create)

	s.writeLine("FT.DROPINDEX new") // an equal definition takes over its rows, which miss these writes
	s.writeLines("DEL new:0", "DEL new:1", "HSET new:late n 0")
	documents--
	expectComplete(create)

	s.killIndexer(s.awaitLeader())
	expectComplete(func() {})
	s.dropIndexAndDocuments("new")
}

// startAsking repeats a command on a new connection, until its index exists and answers. await returns that reply.
func (s *searchStore) startAsking(command []any) (await func() any) {
	db := s.connect(s.addresses...)
	var reply any
	var err error
	var isDone atomic.Bool
	s.Cleanup(load.Background(s.Context(), func(ctx context.Context) {
		defer isDone.Store(true)
		_ = require.Poll(ctx, waitTimeout, func() bool {
			reply, err = db.Do(ctx, command...).Result()
			return !isTransient(err) && !isUnknownIndex(err)
		})
	}))
	return func() any {
		s.Helper()
		require.Eventually(s.T, fmt.Sprint("a reply to ", command), isDone.Load)
		require.NoError(s.T, err)
		return reply
	}
}

func isUnknownIndex(err error) bool {
	text := fmt.Sprint(err)
	return strings.Contains(text, "no such index") || strings.Contains(text, "Unknown index name")
}
