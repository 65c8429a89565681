package command_test

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/kv/tree"
	"github.com/distributedstorage/ds/internal/test/keyspace"
	"github.com/distributedstorage/ds/internal/test/require"
)

// newReferencedStream returns the entries 1 to 8. 1 to 6 are pending in group g, and 1 to 4 in group h.
func newReferencedStream(t *testing.T) *keyspace.Paged {
	s := keyspace.NewPaged(t, keyspace.InMemory)
	for i := range 8 {
		s.Do("xadd", "s", fmt.Sprint(i+1), "f", "v")
	}
	for group, count := range map[string]string{"g": "6", "h": "4"} {
		s.Do("xgroup", "create", "s", group, "0")
		s.Do("xreadgroup", "group", group, "c", "count", count, "streams", "s", ">")
	}
	return s
}

func TestDeletionWithReferences(t *testing.T) {
	newReferencedStream(t).ExpectReplies(`
		xdelex s acked ids 3 1 7 99 → [2 2 2] ()
		xdelex s ids 3 1 1 99 → [1 -1 -1] (xdel)
		xpending s h → [4 1-0 4-0 [[c 4]]]
		xdelex s ids 1 1 delref → [-1] ()
		xpending s h → [3 2-0 4-0 [[c 3]]]
		xackdel s g acked ids 4 2 2 5 7 → [2 -1 2 -1] ()
		xackdel s h acked ids 1 2 → [1] (xdel)
		xackdel s g keepref ids 1 3 → [1] (xdel)
		xackdel s h ids 1 3 → [1] ()
		xackdel s g delref ids 1 4 → [1] (xdel)
		xpending s h - + 9 → []
		xpending s g → [1 6-0 6-0 [[c 1]]]
		xgroup destroy s h → 1
		xdelex s acked ids 2 5 6 → [1 2] (xdel)
		xgroup destroy s g → 1
		xdelex s acked ids 3 6 7 8 → [1 1 1] (xdel)
		xsetid s 7 → ERR The ID specified in XSETID is smaller than current max_deleted_entry_id
		xadd s 8-* f v → 8-1`)
}

func TestReferenceOptionErrors(t *testing.T) {
	newReferencedStream(t).ExpectReplies(`
		xdelex none ids 2 1 x → [-1 -1] ()
		xackdel none g ids 2 1 x → [-1 -1] (keymiss)
		xackdel s none delref ids 2 1 x → [-1 -1] ()
		xdelex s ids 2 1 x → ` + command.ErrStreamID + `
		xackdel s g ids 2 1 + → ` + command.ErrStreamID + `
		xdelex s ids 0 1 → ERR Number of IDs must be a positive integer
		xdelex s ids 2 1 → ERR The ` + "`numids`" + ` parameter must match the number of arguments
		xdelex s ids 1 1 2 → ERR syntax error
		xackdel s g acked delref ids 1 1 → ERR syntax error
		xtrim s maxlen 0 acked acked → ERR syntax error
		xadd s keepref delref * f v → ` + command.ErrStreamID + `
		xlen s → 8
		xpending s g → [6 1-0 6-0 [[c 6]]]
		sadd set m → 1
		xdelex set ids 0 1 → WRONGTYPE
		xackdel set g ids 0 1 → WRONGTYPE`)
}

func TestTrimmingWithReferences(t *testing.T) {
	newReferencedStream(t).ExpectReplies(`
		xtrim s maxlen 0 acked → 0 ()
		xack s g 2 3 4 5 → 4
		xack s h 1 2 3 4 → 4
		xtrim s acked minid 3 → 1 (xtrim)
		xtrim s maxlen ~ 0 limit 1 acked → 1 (xtrim)
		xadd s acked maxlen ~ 1 9 f v → 9-0 (xadd xtrim)
		xrange s - 5 → [[1-0 [f v]] [5-0 [f v]]]
		xtrim s minid 2 keepref → 1
		xadd s maxlen ~ 4 delref 10 f v → 10-0 (xadd xtrim)
		xpending s g → [1 1-0 1-0 [[c 1]]]
		xlen s → 4`)
}

// Trimming a paged stream with many groups equals deleting its oldest entries one by one.
func TestTrimmingEqualsDeletingEachEntry(t *testing.T) {
	cfg := tree.Config{PageBytes: 256, BufferBytes: 64, CheckpointBytes: 200, CheckpointChanges: 8, MaxRecordBytes: 2000, MaxDirtyNodes: 60, Work: 5000, CacheBytes: 1 << 20}
	const entries = 5 * command.PendingBatch
	for seed := range require.Seeds(t, uint64(6)) {
		rng, policy := rand.New(rand.NewPCG(seed, 0)), []string{"acked", "delref"}[seed%2]
		paged, reference := keyspace.NewPaged(t, cfg), keyspace.NewPaged(t, keyspace.InMemory)
		both := func(format string, args ...any) {
			words := strings.Fields(fmt.Sprintf(format, args...))
			paged.Do(words...)
			reference.Do(words...)
		}
		someIDs := func(n int) string { return strings.Trim(fmt.Sprint(rng.Perm(entries)[:n]), "[]") }
		for i := range entries {
			both("xadd s %d f v", i+1)
		}
		groups := []int{1, 3, 40}[seed/2%3]
		for g := range groups {
			both("xgroup create s %d %d", g, entries-rng.IntN(20))
			both("xclaim s %d c 0 %s force justid", g, someIDs(entries/2/groups))
		}
		both("xdel s %s", someIDs(20))
		for _, maxLen := range []int{entries - 30, entries / 4, 0} {
			all, _ := reference.Do("xrange", "s", "-", "+")
			ids, deleted := regexp.MustCompile(`\d+-0`).FindAllString(all, -1), 0
			for i := 0; i < len(ids) && len(ids)-deleted > maxLen; i++ {
				if reply, _ := reference.Do("xdelex", "s", policy, "ids", "1", ids[i]); reply == "[1]" {
					deleted++
				}
			}
			paged.DropCache(cfg)
			paged.ExpectReplies(fmt.Sprintf("xtrim s maxlen %d %s → %d", maxLen, policy, deleted))
			both("xsetid s 999 maxdeletedid 999") // trimming does not raise that ID
			if !slices.Equal(listStoredItems(paged, "s"), listStoredItems(reference, "s")) {
				t.Fatalf("seed %d: the streams differ at MAXLEN %d", seed, maxLen)
			}
		}
	}
}
