package stories

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"
	"go.uber.org/goleak"

	"github.com/distributedstorage/ds/client"
	"github.com/distributedstorage/ds/embed"
	"github.com/distributedstorage/ds/embed/embedtest"
	"github.com/distributedstorage/ds/internal/test/require"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// testContext bounds a whole test, which shares the cores with others.
func testContext(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), 5*embedtest.Limit)
	t.Cleanup(cancel)
	return ctx
}

func start(t *testing.T) *embedtest.Cluster { return embedtest.New(t, embed.RouterConfig{}) }

var check = require.NoError

// connect returns a client that is closed when the test ends. A busy machine can exceed the default timeout.
func connect(t *testing.T, o redis.Options) *redis.Client {
	o.ReadTimeout = cmp.Or(o.ReadTimeout, embedtest.Limit)
	db := redis.NewClient(&o)
	t.Cleanup(func() { db.Close() })
	return db
}

// rawClient returns a client that does not retry.
func rawClient(t *testing.T, c *embedtest.Cluster) *redis.Client {
	return connect(t, redis.Options{Addr: c.Addr(), MaxRetries: -1})
}

// write sets five keys per home server and returns them.
func write(t *testing.T, c *embedtest.Cluster, word string) []embedtest.Pair {
	t.Helper()
	var pairs []embedtest.Pair
	for home := range 3 {
		for i := range 5 {
			pairs = append(pairs, set(t, c, 0, c.Key(0, home, i), fmt.Sprint(word, " ", home, " ", i)))
		}
	}
	return pairs
}

func set(t *testing.T, c *embedtest.Cluster, database int, key, value string) embedtest.Pair {
	t.Helper()
	check(t, c.Client(database).Set(testContext(t), key, []byte(value)))
	return embedtest.Pair{Database: database, Key: key, Value: []byte(value)}
}

func remove(t *testing.T, c *embedtest.Cluster, database int, key string) embedtest.Pair {
	t.Helper()
	require.Success(t)(c.Client(database).Delete(testContext(t), key))
	return embedtest.Pair{Database: database, Key: key}
}

func flushAll(t *testing.T, c *embedtest.Cluster) {
	t.Helper()
	check(t, rawClient(t, c).FlushAll(testContext(t)).Err())
}

// copyOf returns the given server's replica from a DS WHY reply.
func copyOf(t *testing.T, w client.Why, server int) client.Copy {
	t.Helper()
	for _, c := range w.Copies {
		if c.Server == server {
			return c
		}
	}
	t.Fatalf("server %d holds no replica: %s", server, embedtest.Describe(w))
	return client.Copy{}
}

// awaitInfo waits until a section of INFO contains want and none of the unwanted texts.
func awaitInfo(c *embedtest.Cluster, db *redis.Client, section, want string, unwanted ...string) {
	c.Await(fmt.Sprintf("INFO has %q without %q", want, unwanted), func(ctx context.Context) error {
		info := db.Info(ctx, section).Val()
		has := func(text string) bool { return strings.Contains(info, text) }
		if !has(want) || slices.ContainsFunc(unwanted, has) {
			return errors.New(info)
		}
		return nil
	})
}
