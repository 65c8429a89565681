package main

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/distributedstorage/ds/embed"
	"github.com/distributedstorage/ds/embed/embedtest"
	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/datatools/objectstore"
	"github.com/distributedstorage/ds/internal/datatools/transfer"
	"github.com/distributedstorage/ds/internal/test/require"
)

// Two of three servers lose their disks. The large collections whose records survive are listed as damaged,
// and keep their remaining members when they are salvaged.
//
//test:large
func TestDamagedCollections(t *testing.T) {
	c := embedtest.New(t, embed.RouterConfig{})
	db, ctx := redis.NewClient(&redis.Options{Addr: c.Addr(), DB: 3}), t.Context()
	defer db.Close()
	list, scored, small := c.Key(3, 2, 0), c.Key(3, 2, 1), c.Key(3, 2, 2) // on servers 2 and 0
	var elements []string
	var members []redis.Z
	for i := range 3000 {
		elements = append(elements, fmt.Sprintf("%0100d", i))
		members = append(members, redis.Z{Score: float64(i), Member: elements[i]})
	}
	require.NoError(t, db.RPush(ctx, list, elements).Err())
	require.NoError(t, db.LPopCount(ctx, list, 50).Err()) // only in the record's log
	require.NoError(t, db.Expire(ctx, list, time.Hour).Err())
	require.NoError(t, db.ZAdd(ctx, scored, members...).Err())
	require.NoError(t, db.SAdd(ctx, small, "member").Err())
	damaged := func(want int, args ...string) (found []damagedKey) {
		t.Helper()
		out, notes, status := dsctl(c.Addr(), append([]string{"--json", "damaged"}, args...)...)
		if err := json.Unmarshal([]byte(out), &found); err != nil || status != want {
			t.Fatalf("status %d: %s%s", status, out, notes)
		}
		return found
	}
	damaged(exitOK)

	c.AwaitConverged()
	c.StopServer(0, 1)
	for n := range 2 {
		c.WipeServer(n)
		c.StartServer(n)
	}
	c.AwaitConverged()
	if found := damaged(exitNo); len(found) != 2 || found[0].Key != list || found[0].DB != 3 || found[0].Members != 2950 {
		t.Errorf("while the router has the pages in its cache: %+v", found)
	}
	c.StopRouter()
	c.StartRouter()
	c.AwaitInSync()
	db = redis.NewClient(&redis.Options{Addr: c.Addr(), DB: 3})
	defer db.Close()
	if err := db.LPos(ctx, list, "absent", redis.LPosArgs{}).Err(); !strings.Contains(fmt.Sprint(err), "damaged") {
		t.Errorf("a search of the damaged list: %v", err)
	}
	checkIncompleteBackups(t, db, small, list, scored)

	found := damaged(exitOK, "--salvage")
	left := db.LRange(ctx, list, 0, -1).Val()
	if len(found) != 2 || *found[0].Saved != int64(len(left)) || len(left) >= 2950 {
		t.Fatalf("the list has %d elements after %+v", len(left), found)
	}
	if len(left) > 0 && (!slices.IsSorted(left) || left[0] < elements[50] || db.TTL(ctx, list).Val() <= 0) { // its root may be lost
		t.Error("the list has lost its order or its TTL, or has popped elements")
	}
	ranked := db.ZRangeWithScores(ctx, scored, 0, -1).Val()
	if int64(len(ranked)) != *found[1].Saved {
		t.Errorf("the sorted set has %d members by score, and %d were saved", len(ranked), *found[1].Saved)
	}
	for _, z := range ranked[:min(len(ranked), 100)] {
		if z != members[int(z.Score)] || db.ZScore(ctx, scored, z.Member.(string)).Val() != z.Score {
			t.Fatalf("the sorted set has %v", z)
		}
	}
	t.Logf("%d elements and %d members are left", len(left), len(ranked))
	damaged(exitOK)
}

// SCAN omits the definitions of the search indexes, but they can lose pages like any hash.
//
//test:large
func TestDamagedIndexDefinitions(t *testing.T) {
	c := embedtest.New(t, embed.RouterConfig{})
	db, ctx := redis.NewClient(&redis.Options{Addr: c.Addr(), PoolSize: 1}), t.Context()
	defer db.Close()
	definitions := map[string]string{}
	for i := range 300 {
		definitions[fmt.Sprint("index", i)] = fmt.Sprintf("%01000d", i)
	}
	require.NoError(t, db.Do(ctx, "DS", "ANYSIZE").Err())
	require.NoError(t, db.HSet(ctx, command.IndexesKey, definitions).Err())
	c.AwaitConverged()
	survivor := c.Copies(0, command.IndexesKey)[0]
	wiped := []int{(survivor + 1) % 3, (survivor + 2) % 3}
	c.StopServer(wiped...)
	for _, n := range wiped {
		c.WipeServer(n)
		c.StartServer(n)
	}
	c.AwaitConverged()
	for _, want := range []string{command.IndexesKey, "no collection is damaged"} {
		out, notes, status := dsctl(c.Addr(), "damaged", "--salvage")
		if status != exitOK || !strings.Contains(out, want) {
			t.Fatalf("status %d: %s%s", status, out, notes)
		}
	}
}

// checkIncompleteBackups backs up a store that has damaged keys, beside an older backup that must stay.
func checkIncompleteBackups(t *testing.T, db *redis.Client, intact string, damaged ...string) {
	dir := t.TempDir()
	older := filepath.Join(dir, "2001-01-01.rdb")
	require.NoError(t, os.WriteFile(older, []byte("complete"), 0o600))
	for _, args := range [][]string{{"--force", older}, {"--keep", "1", filepath.Join(dir, "%F.rdb")}, {filepath.Join(dir, "new.rdb")}, {"-"}} {
		_, notes, status := dsctl(db.Options().Addr, append([]string{"backup", "--fast"}, args...)...)
		for _, key := range damaged {
			if status != exitIncomplete || !strings.Contains(notes, fmt.Sprintf("left out %q in database 3: a page is lost", key)) {
				t.Errorf("%v: status %d: %s", args, status, notes)
			}
		}
	}
	o := transfer.Options{Fast: true, Progress: func(_, _ int64) {}, Note: func(string) {}}
	res, err := transfer.BackupToObject(t.Context(), transfer.Address{Host: db.Options().Addr}, objectstore.NewDirectory(dir), filepath.Base(older), true, o)
	require.NoError(t, err)
	require.NoError(t, os.Remove(res.ApartAs))
	if kept, err := os.ReadFile(older); string(kept) != "complete" {
		t.Errorf("the older backup is %.20q, %v", kept, err)
	}
	apart, _ := filepath.Glob(filepath.Join(dir, "*.rdb.incomplete"))
	if len(apart) != 1 {
		t.Errorf("the incomplete backups are %q", apart)
	}
	for _, path := range append(apart, filepath.Join(dir, "new.rdb")) {
		if out, notes, _ := dsctl("", "export", path); strings.Count(out, "\n") != 1 || !strings.Contains(out, intact) {
			t.Errorf("%s has %.200s%s", path, out, notes)
		}
	}
	if setting := db.ConfigGet(t.Context(), "backup-time").Val(); setting["backup-time"] != "0" {
		t.Errorf("backup-time is %v", setting)
	}
}

func TestThreeReplicasSurviveTwoLostDisks(t *testing.T) {
	c := embedtest.New(t, embed.RouterConfig{Duplication: 2})
	db, ctx := redis.NewClient(&redis.Options{Addr: c.Addr(), ReadTimeout: time.Minute}), t.Context()
	defer db.Close()
	elements := make([]string, 3000)
	for i := range elements {
		elements[i] = fmt.Sprintf("%0100d", i)
	}
	require.NoError(t, db.RPush(ctx, "list", elements).Err())
	c.AwaitConverged()
	c.StopServer(0, 1)
	for n := range 2 {
		c.WipeServer(n)
		c.StartServer(n)
	}
	c.AwaitConverged()
	// DS CHECK reads the servers, whereas LRANGE could be answered from the router's cache.
	counts, err := db.Do(ctx, "DS", "CHECK", "list").Int64Slice()
	if err != nil || counts[0] != int64(len(elements)) || counts[1] != 0 {
		t.Errorf("members and lost pages: %v, %v", counts, err)
	}
}
