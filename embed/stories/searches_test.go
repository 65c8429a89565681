package stories

import (
	"flag"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/distributedstorage/ds/embed"
	"github.com/distributedstorage/ds/embed/embedtest"
	"github.com/distributedstorage/ds/internal/test/difftest"
	"github.com/distributedstorage/ds/internal/test/require"
)

// SORT, HyperLogLog and the geospatial commands reply as in Redis.
//
//test:large
func TestSearchesAnswerAsRedisDoes(t *testing.T) {
	t.Parallel()
	c := embedtest.New(t, embed.RouterConfig{Durability: embed.DurabilityNone})
	t.Log(difftest.RunSearches(t, c.Router().ClientsAddr(), require.Seeds(t, 13), 500), "commands")
	c.AwaitConverged()
}

var searchMembers = flag.Int("search-members", 20_000, "members of the index in TestLargeSearches")

// Searches and sorts of a paged collection give the right results. With -v, the test logs their durations.
//
//test:large
func TestLargeSearches(t *testing.T) {
	t.Parallel()
	c := embedtest.New(t, embed.RouterConfig{Durability: embed.DurabilityNone})
	db, ctx, n := rawClient(t, c).WithTimeout(10*time.Minute), t.Context(), *searchMembers
	for from := 0; from < n; from += 10_000 {
		add := []any{"GEOADD", "grid"}
		for i := from; i < min(n, from+10_000); i++ { // rows of 1,000 members, 1.1 km apart
			add = append(add, float64(i%1000)/100, float64(i/1000)/100, i)
		}
		check(t, db.Do(ctx, add...).Err())
	}
	for _, step := range [][2]string{
		{"GEOSEARCH grid FROMMEMBER 5500 BYRADIUS 1.2 km", "[4500 5499 5500 5501 6500]"},
		{"GEOSEARCH grid FROMLONLAT -1 0 BYRADIUS 20000 km COUNT 1", "[0]"},
		{"GEOSEARCHSTORE copy grid FROMMEMBER 0 BYRADIUS 20000 km", fmt.Sprint(n)},
		{"SORT grid DESC LIMIT 0 1", fmt.Sprint([]int{n - 1})},
		{"SORT copy STORE list", fmt.Sprint(n)},
		{"LRANGE list -1 -1", fmt.Sprint([]int{n - 1})},
	} {
		args := difftest.SplitWords(step[0])
		began := time.Now()
		got, err := db.Do(ctx, args...).Result()
		t.Logf("%s: %v", step[0], time.Since(began))
		if list, ok := got.([]any); ok {
			slices.SortFunc(list, func(a, b any) int { return strings.Compare(a.(string), b.(string)) })
		}
		if err != nil || fmt.Sprint(got) != step[1] {
			t.Errorf("%s: got %v, %v, want %s", step[0], got, err, step[1])
		}
	}
}

// SORT sees the keys of its patterns at one moment, while transactions change them and the sorted list.
//
//test:large
func TestSortIsAtomic(t *testing.T) {
	t.Parallel()
	c := embedtest.New(t, embed.RouterConfig{Durability: embed.DurabilityNone})
	db, ctx := rawClient(t, c), testContext(t)
	// Each generation replaces the list, and moves all its weights and names to new keys.
	replace := func(generation int) error {
		_, err := db.TxPipelined(ctx, func(p redis.Pipeliner) error {
			p.Del(ctx, "ids")
			for i := range 3 {
				p.Del(ctx, fmt.Sprint("w:", 3*generation-3+i), fmt.Sprint("h:", 3*generation-3+i))
				p.RPush(ctx, "ids", 3*generation+i)
				p.Set(ctx, fmt.Sprint("w:", 3*generation+i), -i, 0)
				p.HSet(ctx, fmt.Sprint("h:", 3*generation+i), "name", "abc"[i:i+1])
			}
			return nil
		})
		return err
	}
	check(t, replace(0))
	var clients sync.WaitGroup
	defer clients.Wait()
	for range 3 {
		clients.Go(func() {
			for range 200 {
				got, err := db.Sort(ctx, "ids", &redis.Sort{By: "w:*", Get: []string{"h:*->name"}}).Result()
				if err != nil || !slices.Equal(got, []string{"c", "b", "a"}) {
					t.Errorf("SORT returned %q, %v", got, err)
					return
				}
			}
		})
	}
	for generation := range 200 {
		check(t, replace(1+generation))
	}
}

// A SORT whose patterns name too many keys, or too many bytes, is refused and stores nothing.
//
//test:large
func TestSortLimits(t *testing.T) {
	t.Parallel()
	c := embedtest.New(t, embed.RouterConfig{Durability: embed.DurabilityNone, TransactionBudget: 32 << 20})
	db, ctx := rawClient(t, c), testContext(t)
	ids := make([]any, 1<<16)
	for i := range ids {
		ids[i] = i
	}
	check(t, db.RPush(ctx, "ids", ids...).Err())
	for i := range 17 {
		check(t, db.SetRange(ctx, fmt.Sprint("large:", i), 4<<20-1, "x").Err())
	}
	for name, options := range map[string]*redis.Sort{
		"many keys":    {By: "w:*", Count: 1},
		"large values": {By: "nosort", Count: 17, Get: []string{"large:*"}},
	} {
		if err := db.SortStore(ctx, "ids", "result", options).Err(); err == nil || !strings.Contains(err.Error(), "--transaction-budget") {
			t.Errorf("%s: %v", name, err)
		}
	}
	if got := sendPipeline(t, c.Addr(), "EXISTS result;SORT ids DESC LIMIT 0 1 GET # GET w:*"); got != ":0 *2 $5 65535 $-1" {
		t.Errorf("afterwards: %s", got)
	}
}

// The patterns of SORT need permission to read all keys, and a destination needs permission to write it.
func TestSortPermissions(t *testing.T) {
	t.Parallel()
	addr := start(t).Addr()
	sendPipeline(t, addr, "RPUSH r:ids 1;SET secret:1 x;ACL SETUSER some on nopass +@all %R~r:* %W~w:*;"+
		"ACL SETUSER all on nopass +@all %R~*;ACL SETUSER split on nopass +@all ~r:* (+get ~*)")
	const denied, noKey = "option of SORT denied due to insufficient ACL permissions", "NOPERM"
	for commands, want := range map[string]string{
		"AUTH some x;SORT r:ids BY nosort STORE w:1":                              "+OK :1",
		"AUTH some x;SORT r:ids STORE w:1 STORE r:2":                              noKey,
		"AUTH some x;SORT r:ids BY store STORE r:2":                               noKey,
		"AUTH some x;GEORADIUS r:g 0 0 1 m STORE w:1 STOREDIST r:2":               noKey,
		"AUTH some x;MSETEX 2 w:1 r:1 w:2 r:2":                                    "+OK :1",
		"AUTH some x;MSETEX 2 w:1 w:1 r:2 w:2":                                    noKey,
		"AUTH some x;SORT r:ids BY secret:*":                                      "BY " + denied,
		"AUTH some x;MULTI;SORT_RO r:ids GET secret:*;EXEC":                       "*1 -ERR GET " + denied,
		`AUTH some x;EVAL "return redis.call('sort','r:ids','get','secret:*')" 0`: "GET " + denied,
		"AUTH split x;SORT r:ids GET secret:*":                                    "GET " + denied,
		"AUTH all x;SORT r:ids GET secret:*":                                      "+OK *1 $1 x",
		"COMMAND GETKEYSANDFLAGS SORT a GET store STORE b":                        "*2 *2 $1 a *2 +RO +access *2 $1 b *2 +OW +update",
	} {
		if got := sendPipeline(t, addr, commands); !strings.Contains(got, want) {
			t.Errorf("%s\ngot  %s\nwant %s", commands, got, want)
		}
	}
}

// PFCOUNT writes the key that it reads. A caching client must get that invalidation after the reply, or it
// would keep a count that is no longer tracked.
func TestPFCountIsTracked(t *testing.T) {
	t.Parallel()
	addr := start(t).Addr()
	sendPipeline(t, addr, "PFADD k a")
	got := sendPipeline(t, addr, "HELLO 3;CLIENT TRACKING ON;PFCOUNT k;PFADD k b;ECHO end")
	if _, after, _ := strings.Cut(got, "+OK :1 "); !strings.Contains(after, "invalidate") {
		t.Errorf("no invalidation follows the count: %s", got)
	}
}
