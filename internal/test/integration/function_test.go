package integration

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/distributedstorage/ds/internal/test/load"
	"github.com/distributedstorage/ds/internal/test/require"
)

// TestCodeAndSwapsOutliveTheRouter kills the router, or the leader of three, right after each reply to a
// change of the libraries, the loaded scripts or the database numbers.
func TestCodeAndSwapsOutliveTheRouter(t *testing.T) {
	t.Parallel()
	tests := map[int]func(*testing.T){1: testCodeOutlivesOneRouter, 3: testCodeOutlivesTheLeader}
	for _, routers := range selectLayouts(1, 3) {
		t.Run(layoutNames[routers], tests[routers])
	}
}

func testCodeOutlivesOneRouter(t *testing.T) {
	runScenario(t, func(s *scenario) {
		changeAndKill(s, func() {
			s.Router.Kill()
			s.startRouter()
		})
	})
}

func testCodeOutlivesTheLeader(t *testing.T) {
	runGroupScenario(t, func(s *scenario) {
		changeAndKill(s, func() {
			p := s.leader()
			p.Kill()
			s.awaitProgress()
			require.NoError(s.T, p.Start())
			s.awaitLog(p, "this router follows")
		})
	})
}

func changeAndKill(s *scenario, kill func()) {
	// expect retries the errors of a failover. A command that is not idempotent follows one that has succeeded.
	expect := func(want string, db int, words ...any) {
		s.Helper()
		got := ""
		s.until(fmt.Sprint(words...), func(ctx context.Context) (bool, string) {
			c := load.Client(s.Clients(), db)
			defer c.Close()
			reply, err := c.Do(ctx, words...).Result()
			if got = fmt.Sprint(reply); err != nil {
				got = err.Error()
			}
			return err == nil || err == redis.Nil || strings.HasPrefix(got, "ERR") || strings.HasPrefix(got, "NOSCRIPT"), got
		})
		if !strings.HasPrefix(got, want) {
			s.Fatalf("%v: got %q, want %q", words, got, want)
		}
	}
	library := func(name string) string {
		return fmt.Sprintf("#!lua name=%s\nredis.register_function('%[1]s', function(keys) return redis.call('get', keys[1]) end)", name)
	}
	const source, otherDB = "return 'loaded'", spareDB + 1
	sha := redis.NewScript(source).Hash()

	expect("OK", spareDB, "SET", "k", "v")
	expect("OK", 0, "SWAPDB", spareDB, otherDB)
	expect(sha, 0, "SCRIPT", "LOAD", source)
	expect("kept", 0, "FUNCTION", "LOAD", library("kept"))
	expect("deleted", 0, "FUNCTION", "LOAD", library("deleted"))
	kill()
	expect("v", otherDB, "FCALL", "deleted", 1, "k")
	expect("0", spareDB, "DBSIZE")
	expect("loaded", 0, "EVALSHA", sha, 0)
	expect("OK", 0, "FUNCTION", "DELETE", "deleted")
	expect("OK", 0, "SCRIPT", "FLUSH")
	expect("OK", 0, "SWAPDB", otherDB, spareDB)
	kill()
	expect("v", spareDB, "FCALL", "kept", 1, "k")
	expect("ERR Function not found", 0, "FCALL", "deleted", 1, "k")
	expect("NOSCRIPT", 0, "EVALSHA", sha, 0)
	expect("1", spareDB, "DEL", "k")
}
