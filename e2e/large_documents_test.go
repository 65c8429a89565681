package e2e

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
)

// Many clients at once read, and then patch, every value in a document of 5 MB. Each client has its own
// document. No container may exceed its memory limit from docker-compose.yml. DS_DOCUMENT_CLIENTS=100 takes
// a minute on an idle machine.
//
//test:full
func TestRecursivePathsInLargeDocuments(t *testing.T) {
	needDocker(t)
	clients, err := strconv.Atoi(os.Getenv("DS_DOCUMENT_CLIENTS"))
	if err != nil {
		t.Skip("skipped: DS_DOCUMENT_CLIENTS is not set")
	}
	s := compose(t)
	db := redis.NewClient(&redis.Options{Addr: s.Clients, PoolSize: clients, MaxRetries: -1, ReadTimeout: 5 * time.Minute})
	defer db.Close()
	// expectForAll sends a command for each client's document at the same time.
	expectForAll := func(want, command string, args ...any) {
		began := time.Now()
		var all sync.WaitGroup
		for n := range clients {
			all.Go(func() {
				got, err := db.Do(s.ctx, append([]any{command, fmt.Sprint("document:", n)}, args...)...).Text()
				if err != nil || got != want {
					t.Errorf("%s of document %d: %d bytes for %d: %.60q, %v", command, n, len(got), len(want), got, err)
				}
			})
		}
		all.Wait()
		peak := db.InfoMap(s.ctx, "memory").Item("Memory", "used_memory_peak_human")
		t.Logf("%s: %v; the router's peak memory is %s", command, time.Since(began).Round(time.Second), peak)
	}

	const members, text = 70_000, `"0123456789012345678901234567890123456789012345"`
	const member, patch = `{"n":1,"text":` + text + `}`, `{"seen":true}`
	everyValue := "[" + strings.Repeat(member+",", members) + strings.Repeat("1,"+text+",", members-1) + "1," + text + "]"
	expectForAll("OK", "JSON.SET", "$", repeatMember(member, members))
	expectForAll(everyValue, "JSON.GET", "$..*")
	expectForAll("OK", "JSON.MERGE", "$..*", patch)
	expectForAll(repeatMember(`{"n":`+patch+`,"text":`+patch+`,"seen":true}`, members), "JSON.GET")
	s.expectNoneDied()
}

// repeatMember returns a JSON object whose members all have the same value.
func repeatMember(value string, count int) string {
	members := make([]string, count)
	for i := range members {
		members[i] = fmt.Sprintf(`"k%d":%s`, i, value)
	}
	return "{" + strings.Join(members, ",") + "}"
}
